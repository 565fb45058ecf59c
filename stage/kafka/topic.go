package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// maxBatchBytes keeps a produce request below the broker's default socket.request.max.bytes.
const maxBatchBytes = 96 << 20

const uncleanElection = "unclean.leader.election.enable"

type topic struct {
	name      string
	id        [16]byte
	leader    int32  // of partition 0
	readOnly  bool   // we lack the Write ACL
	writeOnly bool   // we lack the Read ACL
	unclean   bool   // unclean.leader.election.enable
	cleanup   string // cleanup.policy
	maxBytes  int    // max.message.bytes
}

// missingTopic is the fs.ErrNotExist of a topic.
type missingTopic string

func (m missingTopic) Error() string      { return "topic " + string(m) + " does not exist" }
func (missingTopic) Is(target error) bool { return target == fs.ErrNotExist }

func (c *cluster) openTopics(ctx context.Context, create bool) (data, metadata topic, err error) {
	data, err = c.openTopic(ctx, c.address.topic, create && c.create, cmp.Or(c.partitions, -1), nil)
	if create && errors.Is(err, fs.ErrNotExist) {
		err = stage.Refuse(cause.MissingTable.Mark(advice.Errorf("%v; create it, or use %s", missingTopic(c.address.topic), advice.Flags("--create-table"))))
	}
	if err != nil {
		return data, metadata, err
	}
	metadata, err = c.openTopic(ctx, c.metadataTopic, create, 1,
		map[string]*string{"cleanup.policy": new("compact"), uncleanElection: new("false")})
	if err == nil && metadata.cleanup != "compact" {
		err = stage.Refuse(fmt.Errorf("metadata topic %s has cleanup.policy=%s, so receipts could expire; set it to compact", metadata.name, metadata.cleanup))
	}
	return data, metadata, err
}

func (c *cluster) openTopic(ctx context.Context, name string, create bool, partitions int, configs map[string]*string) (t topic, err error) {
	err = c.request(ctx, func(ctx context.Context) error {
		t, err = c.describe(ctx, name)
		if create && errors.Is(err, fs.ErrNotExist) {
			err = c.createTopic(ctx, name, partitions, configs)
			if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
				return fmt.Errorf("%w for the new topic to appear", errPending)
			}
		}
		if err != nil {
			return err
		}
		config, err := configValues(c.admin.DescribeTopicConfigs(ctx, name))
		if err != nil {
			return err
		}
		limit, err := strconv.Atoi(config["max.message.bytes"])
		if err != nil {
			return fmt.Errorf("read max.message.bytes: %w", err)
		}
		t.cleanup, t.maxBytes = config["cleanup.policy"], min(limit, maxBatchBytes)
		t.unclean = config[uncleanElection] == "true"
		return nil
	})
	if err != nil {
		return t, fmt.Errorf("open topic %s: %w", name, err)
	}
	return t, nil
}

// createTopic leaves uncleanElection to the broker if its policy forbids the setting.
func (c *cluster) createTopic(ctx context.Context, name string, partitions int, configs map[string]*string) error {
	created, err := c.admin.CreateTopic(ctx, int32(partitions), -1, configs, name)
	if !isAny(err, kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidPartitions, kerr.InvalidReplicationFactor) {
		return err
	}
	if configs[uncleanElection] == nil {
		return stage.Refuse(fmt.Errorf("the broker refuses to create it (%w): %q; create the topic yourself", err, created.ErrMessage))
	}
	configs = maps.Clone(configs)
	delete(configs, uncleanElection)
	return c.createTopic(ctx, name, partitions, configs)
}

// checkLogStart warns if the metadata topic has lost its oldest records. Compaction does not move
// the start of a log; retention and DeleteRecords do.
func (c *cluster) checkLogStart(ctx context.Context, metadata topic) (warnings message.List, err error) {
	var start int64
	err = c.request(ctx, func(ctx context.Context) (err error) {
		start, err = metadata.offset(c.admin.ListStartOffsets(ctx, metadata.name))
		return err
	})
	if start > 0 && err == nil {
		warnings = append(warnings, message.Warnf("lost_commit_record", "metadata topic %s has lost its records before offset %d, so a key that was committed before then may be sent again", metadata.name, start).
			WithFix("check the topic before you repeat an old key"))
	}
	return warnings, err
}

func configValues(resources kadm.ResourceConfigs, err error) (map[string]string, error) {
	values := map[string]string{}
	for _, r := range resources {
		err = cmp.Or(err, r.Err)
		for _, c := range r.Configs {
			values[c.Key] = c.MaybeValue()
		}
	}
	return values, err
}

// describe asks a broker for a topic's metadata, which kadm would serve from a cache.
func (c *cluster) describe(ctx context.Context, name string) (topic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return topic{}, err
	}
	if len(resp.Topics) != 1 {
		return topic{}, fmt.Errorf("the broker described %d topics instead of one", len(resp.Topics))
	}
	found := resp.Topics[0]
	switch err := kerr.ErrorForCode(found.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return topic{}, missingTopic(name)
	case err != nil:
		return topic{}, err
	case found.TopicID == [16]byte{}:
		return topic{}, stage.Refuse(errors.New("the broker does not report topic IDs; Kafka 2.8 or later is required"))
	}
	allowed := found.AuthorizedOperations // negative if the broker does not say
	t := topic{name: name, id: found.TopicID, leader: -1, readOnly: allowed > 0 && allowed&(1<<kmsg.ACLOperationWrite) == 0}
	t.writeOnly = allowed > 0 && allowed&(1<<kmsg.ACLOperationRead) == 0
	for _, p := range found.Partitions {
		if p.Partition == 0 {
			t.leader = p.Leader
		}
	}
	return t, nil
}

// recheck describes a topic again, and fails if it has been deleted or recreated.
func (c *cluster) recheck(ctx context.Context, old topic) (topic, error) {
	t, err := c.describe(ctx, old.name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && t.id != old.id {
		err = fmt.Errorf("topic %s was deleted: %w", old.name, stage.ErrElsewhere)
	}
	return t, err
}

// awaitStable waits until read_committed consumers can read the given offset of each partition.
func (s *sink) awaitStable(ctx context.Context, offsets map[int32]int64) error {
	return s.request(ctx, func(ctx context.Context) error {
		stable, err := s.admin.ListCommittedOffsets(ctx, s.data.name)
		if err := cmp.Or(err, stable.Error()); err != nil {
			return err
		}
		for partition, offset := range offsets {
			if at, _ := stable.Lookup(s.data.name, partition); at.Offset <= offset {
				return fmt.Errorf("the records are committed, but partition %d is %w for the transaction at offset %d to end", partition, errPending, at.Offset)
			}
		}
		return nil
	})
}
