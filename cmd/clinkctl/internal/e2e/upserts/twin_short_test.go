//go:build integration && !long

package upserts

const defaultTwins = 6
