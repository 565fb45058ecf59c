//go:build linux && !slim

package compat

const buildTags, omitted = "", `^$`
