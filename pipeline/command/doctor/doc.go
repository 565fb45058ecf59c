// Package doctor checks everything that a run would need, without starting one.
//
// At a file destination or a staging URL, it writes, publishes and deletes test files in
// .clinkctl/doctor-<id>/, and removes any directories that it has created. If it is killed, gc
// removes the rest. Without permission to delete, it makes only the smaller write test of a run,
// which needs a destination that has been exported to. For many tables in an object store, the full
// trial runs once for each bucket, and each further directory gets one read, write and delete.
//
// Sizes only cause warnings, because they are estimates. Bloat, filters and omitted columns make a
// database's estimate too high, and compressed values make it too low. The estimate is compared
// with the free space for spools, with a MySQL destination's limits on a transaction, and with
// max_slot_wal_keep_size, where it stands in for the unknown amount of log that the server writes
// during a copy. For a copy in steps, it is that of one step. A step can also carry step_bytes of
// changes, which count once toward the transaction and twice toward the spool.
package doctor
