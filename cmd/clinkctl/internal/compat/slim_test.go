//go:build linux && slim

package compat

const buildTags = "slim"

// omitted matches the facts about connectors that this build leaves out.
const omitted = `\b(gcs|gs|azure|az|iceberg)\b`
