//go:build integration

package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func (f *fixture) grant(acl *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	acl.Allow("User:clink").AllowHosts("*").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(operations...)
	_, err := f.admin.CreateACLs(f.T.Context(), acl)
	check(f.T, err)
	eventually(f.T, "the broker has the ACLs", func() bool {
		found, err := f.admin.DescribeACLs(f.T.Context(), acl)
		return err == nil && len(found[len(found)-1].Described) > 0
	})
}

// TestSASL grants exactly the documented ACLs. Each missing one must be found before the decision.
func TestSASL(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	host, metadata := server(t, "_SASL"), "metadata-"+f.topic
	f.broker, f.Options["metadata_topic"] = "clink:wrong@"+host, metadata
	f.Options["ca_file"] = server(t, "_DIR") + "/data/other.pem"
	f.run(64).Says("certificate", "ca_file")
	f.Options["ca_file"] = server(t, "_DIR") + "/data/ca.pem"
	f.run(64).Says("check the user, the password")

	f.broker = "clink:test-secret@" + host
	f.run(64).Says("grant Write and DescribeConfigs")
	f.grant(kadm.NewACLs().Topics(metadata), kadm.OpCreate, kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	f.grant(kadm.NewACLs().Topics(f.topic), kadm.OpDescribe, kadm.OpDescribeConfigs)
	f.run(64).Says("not authorized to write to topic " + f.topic)
	f.grant(kadm.NewACLs().Topics(f.topic), kadm.OpWrite)
	f.run(64).Says("transactional IDs with the prefix")
	f.grant(kadm.NewACLs().TransactionalIDs(f.topic), kadm.OpWrite)
	r := f.run(0, "--verbose")
	f.assertExactlyOnce()
	stored := f.ReadFile("state/job/"+f.Token()+"/journal") + strings.Join(f.consume(metadata, "%s"), "")
	if strings.Contains(r.Out+r.Err+stored, "test-secret") {
		t.Error("the password is in the output, the journal or the metadata topic")
	}

	f.broker = "clink@" + host
	f.Env["KAFKA_PASSWORD"], f.Options["sasl"] = "test-secret", "plain"
	f.Wait(f.Start("clinkctl", f.command("--key", "variable", "--mode", "append")...)).Exits(0, "")
	f.WriteFile("password", "test-secret\n")
	f.Options["password"], f.Options["sasl"] = "file:"+f.Path("password"), "scram-sha-256"
	f.run(0, "--key", "file", "--mode", "append")
	if got := len(f.consume(f.topic, "%o")); got != 3*f.rows {
		t.Errorf("three exports wrote %d records, want %d", got, 3*f.rows)
	}
}

func TestClientCertificate(t *testing.T) {
	t.Parallel()
	f, dir := newFixture(t), server(t, "_DIR")+"/data/"
	f.broker = server(t, "_MTLS")
	f.Options["ca_file"] = dir + "ca.pem"
	f.Options["cert_file"] = dir + "server.pem"
	f.Options["key_file"] = dir + "server.key"
	f.run(0)
	f.assertExactlyOnce()
}
