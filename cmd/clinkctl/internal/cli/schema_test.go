package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func compiledSchema(t *testing.T) *jsonschema.Schema {
	t.Helper()
	text, err := json.Marshal(config.JobSchema(production.Wiring()))
	if err != nil {
		t.Fatal(err)
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("job.schema.json", document); err != nil {
		t.Fatal(err)
	}
	s, err := c.Compile("job.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// For every example and test job, the schema accepts what the decoder accepts and rejects
// unknown keys.
func TestSchemaAndDecoderAgree(t *testing.T) {
	schema, accepted, unknown := compiledSchema(t), 0, 0
	for name, text := range jobFiles(t) {
		var document any
		if yaml.Unmarshal(text, &document) != nil {
			continue // invalid on purpose
		}
		problems := problemsOf(t, name, text)
		text, err := json.Marshal(asJSON(document))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		err = schema.Validate(value)
		switch {
		case problems == "" && err != nil:
			t.Errorf("the decoder accepts %s, and the schema does not: %v", name, err)
		case strings.Contains(problems, "unknown key") && err == nil:
			t.Errorf("the schema accepts %s, and there is: %s", name, problems)
		case problems == "":
			accepted++
		case strings.Contains(problems, "unknown key"):
			unknown++
		}
	}
	if accepted < 10 || unknown == 0 {
		t.Errorf("only %d files are right, and %d have unknown keys", accepted, unknown)
	}
}

// TestSchemaRefusesUnknownKeys, wherever they are.
func TestSchemaRefusesUnknownKeys(t *testing.T) {
	schema := compiledSchema(t)
	for text, good := range map[string]bool{
		`{"source":{"path":"a.csv"},"sinks":[{"to":"out","format":"parquet"}]}`: true,
		`{"source":{"path":"a.csv","csv":{"delimiter":";"}}}`:                   true,
		`{"source":{"path":"a.csv","csv":{"delimeter":";"}}}`:                   false,
		`{"sinks":[{"to":"s3://b","s3":{"part_size":"8MiB"}}]}`:                 true,
		`{"sinks":[{"to":"s3://b","s3":{"part_sise":"8MiB"}}]}`:                 false,
		`{"sinks":[{"too":"out"}]}`:                                             false,
		`{"source":{"columns":[{"name":"a","typ":"int64"}]}}`:                   false,
		`{"source":{"columns":"id:int64"}}`:                                     true,
		`{"checkpoint":{"byte":1}}`:                                             false,
		`{"on_empty":"perhaps"}`:                                                false,
		`{"subtasks":0}`:                                                        false,
	} {
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(value); (err == nil) != good {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// jobFiles gives the jobs in configs and in the scripts of the command line.
func jobFiles(t *testing.T) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for _, root := range []string{"../e2e/local/testdata", "../../../../configs"} {
		err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			text, err := os.ReadFile(name)
			if filepath.Ext(name) == ".yaml" {
				files[name] = text
			}
			if filepath.Ext(name) == ".txtar" {
				for _, f := range txtar.Parse(text).Files {
					if config.IsJobFile(f.Name) {
						files[name+"/"+f.Name] = f.Data
					}
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// problemsOf returns a job file's validation errors, except missing settings that flags can
// supply.
func problemsOf(t *testing.T, name string, text []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "job.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := config.Load(file, pflag.NewFlagSet("", pflag.ContinueOnError), nil, job.Env{})
	if err != nil {
		return err.Error()
	}
	env := (&app{wiring: production.Wiring()}).jobEnv()
	env.Warn = nil // the app has no log
	env.Real = func(name string) (string, error) { return name, nil }
	env.Stat = func(string) (vfs.Info, error) { return vfs.Info{}, fs.ErrNotExist }
	_, err = s.Decode(env)
	var lines []string
	for line := range strings.Lines(fmt.Sprint(err)) {
		if err != nil && !strings.Contains(line, "is missing") {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// asJSON converts non-string YAML keys, such as null, to strings, as editors do.
func asJSON(v any) any {
	switch v := v.(type) {
	case map[any]any:
		out := map[string]any{}
		for k, x := range v {
			name := fmt.Sprint(k)
			if k == nil {
				name = "null"
			}
			out[name] = asJSON(x)
		}
		return out
	case map[string]any:
		for k, x := range v {
			v[k] = asJSON(x)
		}
	case []any:
		for i, x := range v {
			v[i] = asJSON(x)
		}
	}
	return v
}
