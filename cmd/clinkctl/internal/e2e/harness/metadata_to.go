package harness

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// SplitStore is an empty directory of a file store, for jobs with metadata_to.
type SplitStore struct {
	*Workspace
	To       string
	Settings string                   // of the sink, as the entries of a YAML flow mapping
	Files    func() map[string][]byte // by name below To, read without the backend
}

// Job writes the job NAME.yaml, which exports from a path in the workspace to one below To.
func (s SplitStore) Job(name, from, to string, lines ...string) string {
	s.WriteFile(name+".yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q, %s}]\n%s\n", s.Path(from), s.To+to, s.Settings, strings.Join(lines, "\n")))
	return s.Path(name + ".yaml")
}

// Exec runs a command in a child process, and checks its exit code.
func (s SplitStore) Exec(code int, args ...string) Result {
	s.T.Helper()
	r := s.Wait(s.Start("clinkctl", args...))
	if r.Code != code {
		s.T.Fatalf("%v: exit %d, want %d\n%s%s", args, r.Code, code, r.Out, r.Err)
	}
	return r
}

// Kill runs a command that dies at a call to the backend.
func (s SplitStore) Kill(call string, args ...string) {
	s.T.Helper()
	s.Env["FAULTS"] = call + "=kill"
	if r := s.Wait(s.Start("clinkctl-faulty", args...)); r.Code >= 0 {
		s.T.Fatalf("%v was not killed: exit %d\n%s", args, r.Code, r.Err)
	}
}

// Deliver writes the source file in-ID.csv, whose only row is that ID.
func (s SplitStore) Deliver(ids ...int) {
	for _, id := range ids {
		s.WriteFile(fmt.Sprintf("in-%d.csv", id), fmt.Sprintf("id\n%d\n", id))
	}
}

// Has checks the sorted IDs in the files below a directory.
func (s SplitStore) Has(dir, want string) {
	s.T.Helper()
	var ids []string
	for name, data := range s.Files() {
		if strings.HasPrefix(name, dir) && path.Ext(name) == ".csv" {
			ids = append(ids, strings.Fields(string(data))[1:]...)
		}
	}
	slices.Sort(ids)
	if got := strings.Join(ids, " "); got != want {
		s.T.Fatalf("%s has the IDs %q, want %q", dir, got, want)
	}
}

// Exercise runs keyed, incremental and many-table jobs, and checks that the store gets no records.
func (s SplitStore) Exercise() {
	s.Deliver(1, 2, 3)
	s.exerciseKeys()
	s.exerciseIncremental()
	s.exerciseTables()
	for name := range s.Files() {
		if path.Ext(name) != ".csv" && !strings.HasSuffix(name, "/.clinkctl/id") && path.Base(name) != "_SUCCESS" {
			s.T.Errorf("the data's store has %s", name)
		}
	}
}

func (s SplitStore) exerciseKeys() {
	s.Settings += ", marker: _SUCCESS"
	job := s.Job("keyed", "in-{key}.csv", "/keyed/dt={key}/")
	s.Exec(0, "doctor", job, "--key", "1").Prints("metadata_to: conditional write")
	s.Exec(0, "plan", job, "--key", "1")
	s.Kill("prepare", "run", job, "--key", "1")
	s.Exec(0, "resume")
	s.Kill("publish", "run", job, "--key", "2")
	s.LoseState()
	s.Exec(0, "run", job, "--key", "3") // the index leads it to key 2
	s.Exec(0, "run", job, "--key", "1")
	s.Has("keyed", "1 2 3")
	s.WriteFile("in-3.csv", "id\n4\n")
	s.Exec(0, "run", job, "--key", "3", "--overwrite")
	s.Has("keyed", "1 2 4")
	s.Exec(0, "verify", "keyed")
	s.LoseState()
	s.Exec(0, "history", job, "--json").Prints(`"key": "1"`, `"key": "2"`, `"key": "3"`)
	s.Exec(0, "verify", job, "--source")
	s.Exec(0, "forget", job, "--keep-last", "1", "--yes")
	s.Exec(0, "gc", job, "--yes")
	s.Exec(0, "run", job, "--key", "1")
	s.Has("keyed", "4")
}

func (s SplitStore) exerciseIncremental() {
	job := s.Job("files", "in-*.csv", "/files/", "incremental: files")
	s.Exec(0, "run", job)
	s.Deliver(5)
	s.Kill("publish", "run", job)
	s.LoseState()
	s.Deliver(6)
	s.Exec(64, "run", "--from", s.Path("in-*.csv"), "--to", s.To+"/files/", "--incremental", "files").Says("keeps its commit records elsewhere")
	s.Exec(0, "run", job)
	s.Has("files", "1 2 4 5 6")
	s.Exec(0, "status", job, "--check")
}

func (s SplitStore) exerciseTables() {
	s.ExecShop("create table a(id int); create table b(id int); insert into a values (1); insert into b values (2)")
	s.WriteFile("shop.yaml", fmt.Sprintf("source: {path: %q, tables: '*'}\nsinks: [{to: %q, format: csv, %s}]\n", "sqlite://"+s.Path("shop.db"), s.To+"/shop/{table}/dt={key}/", s.Settings))
	job := s.Path("shop.yaml")
	s.Kill("publish", "run", job, "--key", "1")
	s.LoseState()
	s.Exec(0, "run", job, "--key", "1")
	s.Exec(0, "run", job, "--key", "2")
	s.Has("shop", "1 1 2 2")
	s.LoseState()
	s.Exec(0, "verify", job)
	s.Exec(0, "forget", job, "--keep-last", "1", "--yes")
	s.Exec(0, "gc", job, "--yes")
	s.Has("shop", "1 2")
}
