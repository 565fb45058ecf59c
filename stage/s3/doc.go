// Package s3 is the backend for Amazon S3 and compatible stores. A destination is a prefix of a
// bucket:
//
//	sub0-<run>-000001.parquet     published files, beside manifests and the user's own objects
//	.clinkctl/id                  128 random bits that identify the destination
//	.clinkctl/key-<digest>.json   notes, which only clinkctl reads
//	.clinkctl/probe-<run>         a probe's test object, briefly
//
// # Staging and publishing
//
// A file is staged as a multipart upload to its final key, whose parts are durable and invisible:
// CreateMultipartUpload, the parts, HEAD and ListParts. After the decision, it is published with a
// conditional CompleteMultipartUpload and HEAD.
//
// A HEAD also precedes the completion, unless the name contains the run ID and this process has
// just found the upload staged. From 64 such files on, one listing of the open uploads replaces the
// HEAD and ListParts of each. So it does for an Iceberg table with one checkpoint that the same
// process has staged. Where no listing shows the uploads, as on MinIO, ListParts alone does.
//
// # Evidence
//
// The reply to a completion is not proof. A 200 can contain an error, NoSuchUpload or 412 can
// follow an earlier success, and a dropped connection can have done its work. The only proof is an
// object at the key with the upload's random 128-bit token, its size, and its checksum if it has
// one. ETags are never compared with content digests.
//
// An upload that is still in progress, but lacks parts or keeps failing with 409, was never
// published, so it is rebuilt. The backend aborts only uploads that are in the run's journal or
// have the run ID in their key.
//
// The condition on a completion matters only for a single-file destination or file_name, since
// other names contain the run ID. Their probe also completes an upload of .clinkctl/id, with the
// same content and a condition that must fail. A server that does not enforce it gets a weaker
// guarantee.
//
// If MinIO sees the client disconnect during a completion, it stops halfway, and can lose the parts
// or the whole upload. When an endpoint is set, the request's XML therefore ends with 16 KiB of
// whitespace. MinIO watches for a disconnect only after reading the entire request, and never reads
// that far. This depends on MinIO's implementation.
//
// # Requirements and lifecycle rules
//
// Besides conditional writes, a server must answer HEAD, keep user metadata, and create, list and
// abort multipart uploads.
//
// A transition that skips objects below 128 KB causes no warning, although the commit record of a
// very large export can exceed that. If a rule expires .clinkctl/id, runs rewrite that object so
// that it outlives the commit records. An archived file cannot be read, so before its deletion or
// replacement it is recognized only by its size and the run ID in its metadata.
package s3
