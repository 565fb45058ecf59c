package ndjson

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

func TestSamplingDoesNotDependOnCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	filler := strings.Repeat(`{"id":1}`+"\n", 10_000)
	valid := filler + `{"z\u0041":[1],"id":2.5}` + "\n" + filler
	text := valid + `{"lost":1,}` + "\n" + filler + "oops\n" + `{"b":"` + strings.Repeat("x", 200_000) + "\"}\n"
	for _, cores := range []int{1, 2, 7} {
		runtime.GOMAXPROCS(cores)
		s := Format{limit: format.MaxRecord}.NewSampler()
		err := s.Sample(append(make([]byte, 0, len(text)+format.Slack), text...), 100)
		if e, ok := errors.AsType[*format.DataError](err); !ok || e.Start != int64(100+len(valid)) {
			t.Errorf("%d cores: %v", cores, err)
		}
		if got := columnar.FormatColumns(s.Columns()); got != "id:decimal(2,1),zA:list<int64>,b:string" || s.Columns()[0].Sample.Values != 30_001 {
			t.Errorf("%d cores: %s", cores, got)
		}
	}
}
