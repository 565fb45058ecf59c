package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
)

// diagnose implements stage.Backend.Diagnose. It creates no topic and writes no record.
func diagnose(ctx context.Context, at stage.Place, schema *columnar.Schema) (d stage.Diagnosis) {
	var brokers kadm.BrokerDetails
	c, err := connect(at)
	if err == nil {
		defer c.client.Close()
		err = c.request(ctx, func(ctx context.Context) (err error) {
			brokers, err = c.admin.ListBrokers(ctx)
			return err
		})
	}
	if !d.Try("connection", err, "check the brokers' addresses and the TLS and SASL options") {
		return d
	}
	data, _ := c.diagnoseTopic(ctx, &d, c.address.topic, c.create, cmp.Or(c.partitions, -1))
	if schema != nil {
		_, err := newLayout(c.settings, data, schema.Columns)
		d.Try("columns", err, "correct the kafka options key and headers")
	}
	metadata, exists := c.diagnoseTopic(ctx, &d, c.metadataTopic, true, 1)
	if exists && metadata.cleanup != "compact" {
		d.Fail("receipts", fmt.Sprintf("topic %s has cleanup.policy=%s, so they could expire", metadata.name, metadata.cleanup), "set cleanup.policy=compact on it")
	}
	if exists && metadata.writeOnly {
		d.Fail("receipts", "not authorized to read topic "+metadata.name, "grant the Read ACL on it")
	}
	if exists {
		warnings, _ := c.checkLogStart(ctx, metadata) // the other checks report an unreachable broker
		for _, w := range warnings {
			d.Report("receipts", w)
		}
	}
	data.leader = cmp.Or(brokers.NodeIDs()...) // any broker can report its limit
	s := &sink{cluster: c, id: "check", data: data, log: newMetadataLog(c, metadata, "")}
	s.diagnoseTransactions(ctx, &d)
	return d
}

func (c *cluster) diagnoseTopic(ctx context.Context, d *stage.Diagnosis, name string, create bool, partitions int) (t topic, exists bool) {
	t, err := c.openTopic(ctx, name, false, 0, nil)
	check := "topic " + name
	switch {
	case errors.Is(err, fs.ErrNotExist) && create:
		d.Try("create "+check, c.request(ctx, func(ctx context.Context) error {
			created, err := c.admin.ValidateCreateTopics(ctx, int32(partitions), -1, nil, name)
			return cmp.Or(err, created.Error())
		}), "create the topic, or grant the Create ACL on it")
	case errors.Is(err, fs.ErrNotExist):
		d.Report(check, message.Failf("missing_table", "it does not exist").
			WithFix("create it, or use %s", advice.Flags("--create-table")))
	case err != nil:
		d.Fail(check, err.Error(), "check the topic and its ACLs")
	case t.readOnly:
		d.Fail(check, "not authorized to write to it", "grant the Write ACL on it")
	default:
		d.Pass(check, fmt.Sprintf("max.message.bytes=%d, cleanup.policy=%s", t.maxBytes, t.cleanup))
	}
	if t.unclean {
		d.Warn("durability", "a failover can drop committed records of topic "+name, "set unclean.leader.election.enable=false on it")
	}
	t.maxBytes = cmp.Or(t.maxBytes, 1<<20)
	return t, err == nil
}

// diagnoseTransactions always uses the same transactional ID, because one cannot be deleted.
func (s *sink) diagnoseTransactions(ctx context.Context, d *stage.Diagnosis) {
	p, timeout, err := s.transactionalProducer(ctx, "doctor")
	if err != nil {
		d.Fail("transactions", err.Error(), "correct the option, ACL or broker setting that the error names")
		return
	}
	p.close()
	detail := fmt.Sprintf("timeout %s <= transaction.max.timeout.ms", timeout)
	if limit := s.brokerTimeoutLimit(ctx); limit > 0 {
		detail += " " + limit.String()
	}
	d.Pass("transactions", detail+"; it bounds only publishing, because records wait in the spool")
}
