package hdfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"
	"time"

	colinmarc "github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/kerberos"
	"github.com/clinkctl/clinkctl/stage/namenode"
	"github.com/clinkctl/clinkctl/stage/options"
)

// rpcPort is the port of a NameNode that no port is given for.
const rpcPort = "8020"

// Defaults.
const (
	defaultBlock   = 128 << 20 // bytes
	defaultRetries = 8
	defaultTimeout = time.Minute
)

// settings are the options of a destination, read.
type settings struct {
	// How NameNodes are reached: nothing of this changes what is written.
	namenodes     []string
	conf          string // folder of Hadoop's configuration files
	user          string
	checksum      bool
	retries       int           // tries of a call
	limitsRetries bool          // the job sets retries
	timeout       time.Duration // of a read or write on a connection
	kerberos      kerberos.Options
	principal     string // of the NameNodes
	transfer      string // how what goes to DataNodes is protected
	// What files are.
	block       int64 // bytes
	replication int   // 0: the NameNode's
	permission  fs.FileMode

	options colinmarc.ClientOptions // what the configuration files say
}

func knownOptions() []options.Option[settings] {
	return append(kerberos.Known(func(s *settings) *kerberos.Options { return &s.kerberos }), []options.Option[settings]{
		{Name: "namenode_principal", Help: "Kerberos principal of the NameNodes, such as nn/_HOST; default: from hdfs-site.xml", Read: options.Text(func(s *settings) *string { return &s.principal }, nil)},
		{Name: "data_transfer_protection", Help: "SASL protection for DataNode connections; default: from hdfs-site.xml", Read: options.Choice(func(s *settings) *string { return &s.transfer }, "authentication", "integrity", "privacy")},
		{Name: "namenodes", Resource: setting.Host, Help: "NameNodes to fail over between, as host or host:port; default: the URL's host", Read: options.Texts(func(s *settings) *[]string { return &s.namenodes }, checkNode)},
		{Name: "conf", Resource: setting.File, Help: "Directory with core-site.xml and hdfs-site.xml; default: HADOOP_CONF_DIR, or else the first of HADOOP_HOME/etc/hadoop, HADOOP_HOME/conf and /etc/hadoop/conf that has them", Read: options.Text(func(s *settings) *string { return &s.conf }, nil)},
		{Name: "user", Help: "User name for simple authentication; default: HADOOP_USER_NAME, then your login name", Read: options.Text(func(s *settings) *string { return &s.user }, nil)},
		{Name: "checksum", Help: "Verify each upload against its HDFS checksum; length and fileId are always verified", Read: options.Truth(func(s *settings) *bool { return &s.checksum })},
		{Name: "retries", Help: "Maximum attempts per request; " + retry.OutageHelp, Read: options.Whole(func(s *settings) *int { return &s.retries }, 1, 100)},
		{Name: "timeout", Help: "Maximum wait for a response or for a stalled transfer", Read: options.Duration(func(s *settings) *time.Duration { return &s.timeout })},
		{Name: "block_size", Help: "HDFS block size of output files", Shape: true, Read: options.Size(func(s *settings) *int64 { return &s.block }, namenode.ParseBlock)},
		{Name: "replication", Help: "Replication factor of output files; default: the server's", Shape: true, Read: options.Whole(func(s *settings) *int { return &s.replication }, 1, 512)},
		{Name: "permission", Help: `Octal mode of output files, in quotes, such as "640"; default: 666 less Hadoop's umask`, Shape: true, Read: options.As(setting.Text, func(s *settings, v any) error {
			t, ok := v.(string)
			if !ok || !octal.MatchString(t) {
				return fmt.Errorf("must be an octal mode in quotes, such as \"640\", got %v", v)
			}
			n, err := strconv.ParseUint(t, 8, 32)
			s.permission = fs.FileMode(n)
			return err
		})},
	}...)
}

func checkNode(host string) error {
	if err := namenode.CheckHost(host); err != nil {
		return fmt.Errorf("has an %w", err)
	}
	return nil
}

var octal = regexp.MustCompile(`^[01]?[0-7]{3}$`)

func defaults() settings {
	return settings{checksum: true, retries: defaultRetries, timeout: defaultTimeout, block: defaultBlock}
}

// read reads options, all that is wrong with them at once.
func read(given map[string]any) (settings, error) {
	s := defaults()
	s.limitsRetries = given["retries"] != nil
	err := options.Read(scheme, knownOptions(), given, &s)
	return s, errors.Join(err, s.check())
}

// check compares options with each other.
func (s settings) check() error {
	if s.kerberos.Use && s.user != "" {
		return options.Errorf(scheme, "kerberos", "cannot be combined with user; remove one of them")
	}
	return s.kerberos.Check(scheme)
}

// expand checks what a job says of a destination.
func expand(to string, given map[string]any, _ int64) (stage.Place, error) {
	at, err := namenode.ParseAddress(scheme, to)
	_, optionsErr := read(given)
	if err := errors.Join(err, optionsErr); err != nil {
		return stage.Place{}, err
	}
	reach, shape := options.Split(knownOptions(), given)
	return stage.Place{To: at.String(), Reach: reach, Shape: shape}, nil
}

// settingsOf reads the options of a destination in a plan.
func settingsOf(at stage.Place) (settings, error) { return read(options.Join(at.Reach, at.Shape)) }

// configure finds what the job does not say: Hadoop's configuration files and the environment have it.
func (c *client) configure() error {
	conf, dir, err := c.hadoopConf()
	if err != nil {
		return err
	}
	c.options = colinmarc.ClientOptionsFromConf(conf)
	if c.nodes, err = c.nodesOf(conf); err != nil {
		return err
	}
	if c.umask, err = parseUmask(conf[umaskKey]); err != nil {
		return err
	}
	if c.transfer != "" {
		c.options.DataTransferProtection = c.transfer
	}
	if c.kerberos.Use {
		return c.loginWithKerberos()
	}
	if c.options.KerberosClient != nil {
		if err := c.loginWithKerberos(); err != nil {
			return fmt.Errorf("the Hadoop configuration in %s asks for Kerberos; set the hdfs option conf to use another: %w", dir, err)
		}
		return nil
	}
	c.whose = "the user option"
	if c.user == "" {
		c.user, c.whose = os.Getenv("HADOOP_USER_NAME"), "HADOOP_USER_NAME"
	}
	if c.user == "" {
		u, err := user.Current()
		if err != nil {
			return fmt.Errorf("determine the user name: %w; set the user option", err)
		}
		c.user, c.whose = u.Username, "your login name; set the user option or HADOOP_USER_NAME to change it"
	}
	return nil
}

// loginWithKerberos prepares a login where the job or Hadoop's configuration asks for one.
func (c *client) loginWithKerberos() (err error) {
	c.options.KerberosClient = nil // the library has put one there that can do nothing
	if c.principal != "" {
		c.options.KerberosServicePrincipleName, _, _ = strings.Cut(c.principal, "@")
	}
	if c.options.KerberosServicePrincipleName == "" {
		return errors.New("the NameNode's Kerberos principal is unknown; set the option namenode_principal (such as nn/_HOST), or dfs.namenode.kerberos.principal in hdfs-site.xml")
	}
	c.login, err = kerberos.New(c.kerberos)
	return err
}

// nodesOf are the addresses of the NameNodes of a destination.
func (c *client) nodesOf(conf hadoopconf.HadoopConf) ([]string, error) {
	hosts := c.namenodes
	if len(hosts) == 0 {
		hosts = []string{c.at.Host}
		if ids := conf["dfs.ha.namenodes."+c.at.Host]; ids != "" {
			hosts = nil
			for id := range strings.SplitSeq(ids, ",") {
				name := "dfs.namenode.rpc-address." + c.at.Host + "." + strings.TrimSpace(id)
				if conf[name] == "" {
					return nil, fmt.Errorf("NameNode %s of nameservice %s has no address; set %s in hdfs-site.xml", id, c.at.Host, name)
				}
				hosts = append(hosts, conf[name])
			}
		}
	}
	var nodes []string
	for _, h := range hosts {
		if !strings.Contains(h, ":") {
			h += ":" + rpcPort
		}
		nodes = append(nodes, h)
	}
	return nodes, nil
}
