package files

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// Each step of planning that reads every file works on groups of consecutive files. On a cluster,
// workers take the groups, so the coordinator makes no request per file.

// The steps. Their results pass between processes as JSON.
const (
	stepExamine = "examine"
	stepHash    = "hash"
	stepSplit   = "split"
	stepHeads   = "heads"
	stepCopies  = "copies"
	stepSchemas = "schemas"
)

// groupFiles is the size of a group, unless its bytes limit it.
const groupFiles = 256

// group is consecutive files of a step.
type group struct {
	files  []file
	offset int  // of the first
	reads  bool // the step makes requests for them
}

// scan does a step for a group.
func (s *fileSource) scan(ctx context.Context, step string, g group) (any, error) {
	t, isTable := s.layout.(table)
	switch {
	case step == stepExamine:
		return s.examineGroup(ctx, g)
	case step == stepHash:
		return s.hashGroup(ctx, g.files)
	case step == stepSplit:
		return s.splitGroup(ctx, g.files)
	case step == stepHeads && isTable:
		return t.groupHead(ctx, g.files)
	case step == stepCopies && isTable:
		return t.groupFooters(ctx, g.files)
	case step == stepSchemas && isTable:
		return t.groupSchemas(ctx, g.files)
	}
	return nil, fmt.Errorf("unknown planning step %q", step)
}

// Scan implements remote.Scannable. scan.Files has the first file of the whole source, which some steps
// treat differently from the others, and then the files of the group.
func (s Sources) Scan(ctx context.Context, p plan.Plan, scan remote.Scan) (json.RawMessage, error) {
	src, err := s.open(ctx, p)
	if err != nil {
		return nil, err
	}
	src.print, err = decodePrint(scan.Files)
	if err != nil {
		return nil, err
	}
	for _, f := range src.print.Files {
		src.setVersion(f.Path, f.Version)
	}
	result, err := src.scan(ctx, scan.Step, group{files: src.print.Files[min(1, len(src.print.Files)):], offset: scan.Offset})
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}

// A costFunc says whether a step opens a file, and how many bytes it reads beyond its start or footer.
type costFunc func(f file) (opens bool, bytes int64)

func opensEach(file) (bool, int64) { return true, 0 }

// inGroups does a step for all files, and calls use with the result of each group in order. It returns
// the first error of either.
func inGroups[R any](ctx context.Context, s *fileSource, step string, files []file, cost costFunc, use func(g group, result R) error) error {
	scanner := remote.ScannerOf(ctx)
	if sourcefiles.MayWithdraw(s.plan.Source.Path) { // it is read one file at a time
		scanner = nil
	}
	groups := s.groups(files, cost, scanner != nil)
	var scanning sync.WaitGroup
	defer scanning.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make([]chan json.RawMessage, len(groups))
	for i, g := range groups {
		replies[i] = make(chan json.RawMessage, 1)
		if scanner != nil && g.reads && len(groups) > 1 {
			first := s.print.Files[0] // use may change it
			scanning.Go(func() { replies[i] <- s.scanRemotely(ctx, scanner, step, first, g) })
		} else {
			close(replies[i])
		}
	}
	for i, g := range groups {
		var result R
		if reply := <-replies[i]; reply == nil || json.Unmarshal(reply, &result) != nil {
			own, err := s.scan(ctx, step, g)
			if err != nil {
				return err
			}
			result = own.(R)
		}
		if err := use(g, result); err != nil {
			return err
		}
	}
	return nil
}

// groups divides files. Only a group that is to be a task is limited in bytes.
func (s *fileSource) groups(files []file, cost costFunc, forTasks bool) (groups []group) {
	limit := cmp.Or(s.plan.Source.SplitBytes, remote.MinTaskBytes)
	var g group
	var total int64
	for i, f := range files {
		opens, bytes := cost(f)
		g.files = files[g.offset : i+1]
		g.reads = g.reads || opens
		total += bytes
		isFull := len(g.files) == groupFiles || forTasks && total >= limit
		if isFull || i == len(files)-1 {
			groups = append(groups, g)
			g, total = group{offset: i + 1}, 0
		}
	}
	return groups
}

func (s *fileSource) scanRemotely(ctx context.Context, scanner remote.Scanner, step string, first file, g group) json.RawMessage {
	files, err := encodeFiles(append([]file{first}, g.files...))
	if err != nil {
		return nil
	}
	p := s.plan
	if step == stepSplit { // it may depend on all files
		p.Source.SplitBytes = s.pieceBytes()
	}
	return scanner(ctx, p, remote.Scan{Step: step, Files: files, Offset: g.offset})
}
