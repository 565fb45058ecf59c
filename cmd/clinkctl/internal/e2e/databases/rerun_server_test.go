//go:build integration

package databases

import "testing"

func TestPostgresRerun(t *testing.T) {
	testRerun(t, newPostgres(t), map[string]string{"PGPASSWORD": password})
}
