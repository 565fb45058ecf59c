package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	evictionPolicy = "maxmemory_policy"
	unknownPolicy  = "INFO does not show maxmemory-policy; an allkeys-* policy could evict the record of which runs have committed"
)

// diagnose implements stage.Backend.Diagnose.
func diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	s, err := connect(ctx, at)
	if !d.Try("connection", err, "check the URL, REDISCLI_AUTH and the ssl-* parameters") {
		return d
	}
	defer s.Close()
	d.Try("topology", s.checkTopology(), "correct the URL")
	if s.server[evictionPolicy] == "" {
		d.Warn("eviction", unknownPolicy, "allow the user to run INFO")
	} else if s.evicts() && !s.appends() {
		d.Warn("eviction", "maxmemory-policy is "+s.server[evictionPolicy]+", which can evict rows and the record of which runs have committed", "use noeviction unless the server is a cache")
	} else {
		d.Try("eviction", s.checkEviction(), "run CONFIG SET maxmemory-policy noeviction")
	}
	if risk := s.durabilityRisk(); risk != "" {
		d.Warn("durability", risk+", so a server crash may undo a completed export", "set appendonly yes and appendfsync always")
	} else {
		d.Pass("durability", "every write is flushed")
	}
	d.Try("permissions", s.checkPermissions(ctx), "extend the user's ACL")
	if s.appends() {
		d.Try("stream", s.checkStream(ctx), "correct the job")
	}
	if schema != nil && len(schema.Columns) > 0 {
		source, err := s.Source(schema)
		d.Try("columns and key", errors.Join(err, s.checkColumns(source)), "correct the job")
	}
	return d
}

func (s *store) checkTopology() error {
	switch {
	case s.server["cluster_enabled"] == "1" && !hasHashTag(s.settings.Table):
		return advice.Errorf("the server is part of a Redis Cluster, where a batch and its receipt must be in one slot; give the table a hash tag, as in %s, or use a standalone server",
			advice.Flags("--table '{customers}'"))
	case s.server["role"] == "slave" || s.server["sentinel_masters"] != "":
		return errors.New("the server is a replica or a Sentinel; connect to the primary")
	}
	return nil
}

// evicts reports whether the server may evict the metadata.
func (s *store) evicts() bool { return strings.HasPrefix(s.server[evictionPolicy], "allkeys-") }

// checkEviction allows upserts, because repeating them adds no duplicates.
func (s *store) checkEviction() error {
	if s.evicts() && s.appends() {
		return advice.Errorf("maxmemory-policy is %s, which can evict the stream and the record of which runs have committed; use noeviction, a volatile-* policy or %s", s.server[evictionPolicy], advice.Flags("--mode upsert"))
	}
	return nil
}

// durabilityRisk returns why an acknowledged write might not be on disk, or "".
func (s *store) durabilityRisk() string {
	switch {
	case s.server["aof_enabled"] == "0":
		return "appendonly is off"
	case s.server["aof_enabled"] == "":
		return "appendonly is unknown"
	case s.server["appendfsync"] != "always":
		return "appendfsync is " + cmp.Or(s.server["appendfsync"], "unknown")
	}
	return ""
}

func (s *store) checkStream(ctx context.Context) error {
	if !s.appends() {
		return nil
	}
	kind, err := s.client.Type(ctx, s.settings.Table).Result()
	if err == nil && kind != "none" && kind != "stream" {
		return stage.Refuse(advice.Errorf("key %q is a %s, not a stream; choose another table, or use %s", s.settings.Table, kind, advice.Flags("--mode upsert")))
	}
	return refuse(err)
}

// checkPermissions finds the commands that would fail after the decision. It needs Redis 7.
func (s *store) checkPermissions(ctx context.Context) error {
	const script = "return redis.acl_check_cmd and not redis.acl_check_cmd(unpack(ARGV)) and 1 or 0"
	var denied []string
	for _, command := range s.commands() {
		if isDenied, err := s.client.Eval(ctx, script, nil, command).Bool(); err != nil {
			return refuse(err)
		} else if isDenied {
			denied = append(denied, command[0]+" "+command[1])
		}
	}
	if denied != nil {
		return stage.Refuse(cause.Privilege.Mark(fmt.Errorf("the user may not run %s; allow that with ACL SETUSER", strings.Join(denied, ", "))))
	}
	return nil
}

// commands returns an example of each command that a run needs.
func (s *store) commands() [][]string {
	key := s.settings.Table + strings.Repeat(":*", len(s.PrimaryKey))
	all := [][]string{{"EVALSHA", "SCRIPT", "1", key}, {"HGET", s.metadata, ""}, {"HSET", s.metadata, "", ""}, {"HKEYS", s.metadata}}
	add := func(needed bool, command ...string) {
		if needed {
			all = append(all, command)
		}
	}
	add(s.appends(), "XADD", key, "*", "", "")
	add(!s.appends(), "DEL", key)
	add(s.kind() == "string" && s.ttl == 0, "MSET", key, "")
	add(s.kind() == "string" && s.ttl > 0, "SET", key, "")
	add(s.kind() == "hash", "HSET", key, "", "")
	add(s.kind() == "hash" && s.ttl > 0, "PEXPIRE", key, "1")
	add(s.DeleteMissing, "SCAN", "0")
	return all
}
