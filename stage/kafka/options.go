package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

type settings struct {
	value, key, nonFinite string
	headers               []string
	tombstones            bool

	compression        string
	transaction        string
	transactionBytes   int64
	transactionTimeout time.Duration // 0 selects the default for the kind of transaction
	idPrefix           string
	metadataTopic      string
	create             bool
	partitions         int

	tls                       bool
	caFile, certFile, keyFile string
	sasl, passwordFrom        string
	timeout                   time.Duration
}

func defaults() settings {
	return settings{value: "json", nonFinite: "fail", compression: "snappy", transaction: "batch", transactionBytes: 64 << 20,
		idPrefix: "clinkctl-", metadataTopic: "_clinkctl", timeout: 30 * time.Second}
}

func knownOptions() []options.Option[settings] {
	return []options.Option[settings]{
		{Name: "value", Shape: true, Help: "Record value: the row as a JSON object, or the unparsed source line",
			Read: options.Choice(func(s *settings) *string { return &s.value }, "json", "raw")},
		{Name: "key", Shape: true, Help: "Column that is the record key and selects the partition",
			Read: options.Text(func(s *settings) *string { return &s.key }, nil)},
		{Name: "headers", Shape: true, Help: "Columns to send as record headers of the same name",
			Read: options.Texts(func(s *settings) *[]string { return &s.headers }, nil)},
		{Name: "tombstones", Shape: true, Help: "If the source's rows have a __row_kind column, send each delete as a record with a null value; needs key",
			Read: options.Truth(func(s *settings) *bool { return &s.tombstones })},
		{Name: "nonfinite", Shape: true, Help: "How to write NaN and infinities, which JSON lacks",
			Read: options.Choice(func(s *settings) *string { return &s.nonFinite }, "fail", "null", "string")},
		{Name: "metadata_topic", Shape: true, Help: "Compacted topic in which clinkctl records what it has exported; created if absent",
			Read: options.Text(func(s *settings) *string { return &s.metadataTopic }, checkTopicName)},
		{Name: "compression", Help: "Compression of record batches",
			Read: options.Choice(func(s *settings) *string { return &s.compression }, "none", "gzip", "snappy", "lz4", "zstd")},
		{Name: "transaction", Help: "Publish in short transactions, or the whole run in one",
			Read: options.Choice(func(s *settings) *string { return &s.transaction }, "batch", "run")},
		{Name: "transaction_bytes", Help: "Uncompressed size at which a batch transaction commits",
			Read: options.Size(func(s *settings) *int64 { return &s.transactionBytes }, decode.Size(1, 1<<40))},
		{Name: "transaction_timeout", Help: "Time after which the broker aborts a transaction; default: 1m for batch and 15m for run, or the broker's limit if lower",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.transactionTimeout })},
		// Shape, because all publishers of a run must share one ID in order to fence each other.
		{Name: "transactional_id_prefix", Shape: true, Help: "Prefix of the transactional IDs, for ACLs",
			Read: options.Text(func(s *settings) *string { return &s.idPrefix }, nil)},
		{Name: "partitions", Help: "Partitions of a topic that create_table creates; default: the broker's",
			Read: options.Whole(func(s *settings) *int { return &s.partitions }, 1, 10000)},
		{Name: "tls", Help: "Connect with TLS; implied by ca_file and cert_file",
			Read: options.Truth(func(s *settings) *bool { return &s.tls })},
		{Name: "ca_file", Resource: setting.File, Help: "PEM file with CA certificates to trust in addition to the system's",
			Read: options.Text(func(s *settings) *string { return &s.caFile }, nil)},
		{Name: "cert_file", Resource: setting.File, Help: "PEM file with a client certificate",
			Read: options.Text(func(s *settings) *string { return &s.certFile }, nil)},
		{Name: "key_file", Resource: setting.File, Help: "PEM file with the client certificate's private key; default: cert_file",
			Read: options.Text(func(s *settings) *string { return &s.keyFile }, nil)},
		{Name: "sasl", Help: "SASL mechanism for the URL's user; default: the strongest that the broker offers, but plain only over TLS",
			Read: options.Choice(func(s *settings) *string { return &s.sasl }, "plain", "scram-sha-256", "scram-sha-512")},
		{Name: "password", Resource: setting.Secret, Help: "Where to read the password if the URL has none, as env:NAME or file:/path; default: env:KAFKA_PASSWORD",
			Read: options.As(setting.Text, func(s *settings, v any) error {
				s.passwordFrom, _ = v.(string) // options.Text would quote a value of another type
				return options.CheckReference(s.passwordFrom)
			})},
		{Name: "timeout", Help: "Maximum wait for a request, including its retries",
			Read: options.Duration(func(s *settings) *time.Duration { return &s.timeout })},
	}
}

// allOptions adds the sink keys that every record backend receives.
func allOptions() []options.Option[settings] {
	return append(knownOptions(), options.Option[settings]{Name: "create_table", Read: options.Truth(func(s *settings) *bool { return &s.create })})
}

func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	a, err := parseAddress(to)
	switch {
	case err != nil:
		return stage.Place{}, err
	case given["table"] != nil:
		return stage.Place{}, errors.New("`table` does not apply to Kafka; the URL names the topic")
	case given["mode"] != nil && given["mode"] != "append":
		return stage.Place{}, fmt.Errorf("a topic does not support mode %v; use append", given["mode"])
	}
	given = options.Join(given, nil)
	delete(given, "mode")
	if _, err := readSettings(a, given); err != nil {
		return stage.Place{}, err
	}
	// A run may be resumed from another working directory.
	for _, name := range []string{"ca_file", "cert_file", "key_file"} {
		if file, ok := given[name].(string); ok {
			if given[name], err = filepath.Abs(file); err != nil {
				return stage.Place{}, err
			}
		}
	}
	at := stage.Place{To: a.String(), URL: to}
	at.Reach, at.Shape = options.Split(allOptions(), given)
	return at, nil
}

func readSettings(a address, given map[string]any) (settings, error) {
	s := defaults()
	err := options.Read(backendName, allOptions(), given, &s)
	certificates := s.caFile != "" || s.certFile != ""
	for _, rule := range []struct {
		option  string
		invalid bool
		reason  any // a string or an advice.Text
	}{
		{"tombstones", s.tombstones && s.key == "", "needs a key to delete; set the kafka option key"},
		{"transaction_bytes", s.transaction == "run", advice.Textf("has no effect with %s; remove it", advice.Value("transaction", "run"))},
		{"transaction_timeout", s.transactionTimeout < time.Second || s.transactionTimeout > 24*time.Hour, "must be from 1s to 24h"},
		{"partitions", !s.create, advice.Textf("applies only to a new topic; remove it, or set %s", advice.Key("create_table"))},
		{"tls", !s.tls && certificates, "is false, but a certificate file is set; remove one of them"},
		{"key_file", s.certFile == "", "requires cert_file"},
		{"sasl", a.user == "", "requires a user; use kafka://USER@host:9092/topic"},
		{"password", a.user == "", "requires a user; use kafka://USER@host:9092/topic"},
	} {
		if err == nil && rule.invalid && given[rule.option] != nil {
			err = options.Errorf(backendName, rule.option, "%s", rule.reason)
		}
	}
	if s.metadataTopic == a.topic {
		err = errors.Join(err, options.Errorf(backendName, "metadata_topic", "must differ from the destination topic"))
	}
	s.tls = s.tls || certificates
	return s, err
}

// address is a parsed kafka:// URL.
type address struct {
	user, password string
	brokers        []string
	written        string // the brokers and the topic, as given
	topic          string
}

// net/url does not accept a list of hosts.
var (
	urlPattern    = regexp.MustCompile(`^kafka://(?:([^:/]+)(?::([^/]*))?@)?([^/@]+)/([^/@?#]+)(/?)$`)
	brokerPattern = regexp.MustCompile(`^(?:([\w.-]+)|\[([[:xdigit:]:.]+)\])(?::(\d+))?$`)
	topicPattern  = regexp.MustCompile(`^[\w.-]+$`)
)

// parseAddress never quotes the URL in an error, because any part of a malformed one may be secret.
func parseAddress(to string) (a address, err error) {
	invalid := errors.New("invalid Kafka URL; use kafka://[user[:password]@]host[:port][,host...]/topic without a query, and percent-encode the password")
	m := urlPattern.FindStringSubmatch(to)
	if m == nil {
		return a, invalid
	}
	if a.user, err = url.PathUnescape(m[1]); err != nil {
		return a, invalid
	}
	if a.password, err = url.PathUnescape(m[2]); err != nil {
		return a, invalid
	}
	for broker := range strings.SplitSeq(m[3], ",") {
		b := brokerPattern.FindStringSubmatch(broker)
		if b == nil {
			return a, invalid
		}
		port := cmp.Or(b[3], "9092")
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return a, invalid
		}
		a.brokers = append(a.brokers, net.JoinHostPort(b[1]+b[2], port))
	}
	a.topic, a.written = m[4], m[3]+"/"+m[4]+m[5]
	if err := checkTopicName(a.topic); err != nil {
		return a, fmt.Errorf("the topic name %w", err)
	}
	return a, nil
}

func parseURL(to string) (stage.Server, error) {
	a, err := parseAddress(to)
	server := stage.Server{Address: a.written, HasSecret: a.password != ""}
	for _, broker := range a.brokers {
		server.Resources = append(server.Resources, "kafka://"+broker)
	}
	return server, err
}

// String returns the URL without its password.
func (a address) String() string {
	user := ""
	if a.user != "" {
		user = url.User(a.user).String() + "@"
	}
	return "kafka://" + user + strings.Join(a.brokers, ",") + "/" + a.topic
}

func checkTopicName(name string) error {
	if !topicPattern.MatchString(name) || len(name) > 249 || name == "." || name == ".." {
		return errors.New("must have 1 to 249 ASCII letters, digits, dots, underscores or hyphens")
	}
	return nil
}
