package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// Status implements changes.Log. It reports whether the server still has the job's position, how
// many bytes of log follow it, and when its file is likely to be purged. It returns nil if the job
// has no position.
func (l *changeLog) Status(ctx context.Context, r changes.Request) (*logstatus.Status, error) {
	r.DryRun = true // do not take the job's lock
	at, err := l.open(ctx, r)
	if err != nil || at.File == "" {
		return nil, err
	}
	files, err := l.files(ctx)
	if err != nil {
		return nil, l.explainDenied(err)
	}

	// After a failover, look for the position on the new server. If it is not there, the position
	// keeps its former server, and is reported as lost below.
	if at.Server != l.server.identity() {
		last := files[len(files)-1]
		at, err = l.relocate(ctx, at, place{last.LogName, last.FileSize})
		if _, isLost := errors.AsType[*changes.Diverged](err); err != nil && !isLost {
			return nil, err
		}
	}

	status := &logstatus.Status{Retention: &logstatus.Retention{}}
	status.Retention.Oldest, err = l.fileCreated(ctx, files[0].LogName)
	own := slices.IndexFunc(files, func(file logFile) bool { return file.LogName == at.File })
	if own < 0 || err != nil {
		status.Lost = own < 0
		return status, err
	}

	// A file with the same name may belong to another server, or to a log that was reset.
	created, err := l.fileCreated(ctx, at.File)
	if err != nil {
		return nil, err
	}
	if at.Server != l.server.identity() || created.Unix() != int64(at.Created) {
		status.Lost = true
		return status, nil
	}

	status.Retained = -at.Offset
	for _, file := range files[own:] {
		status.Retained += file.FileSize
	}

	// The server counts the retention from a file's last write, which is when it starts the next
	// file.
	closed := time.Now().UTC().Truncate(time.Second)
	if own+1 < len(files) {
		closed, err = l.fileCreated(ctx, files[own+1].LogName)
	}
	if keeps := l.server.retention(); keeps > 0 {
		status.Retention.Expires = closed.Add(keeps)
	}
	return status, err
}

// logFile is a row of SHOW BINARY LOGS.
type logFile struct {
	LogName  string
	FileSize int64
}

// files returns the files of the binary log, the oldest first.
func (l *changeLog) files(ctx context.Context) ([]logFile, error) {
	return dbconn.CollectSubset[logFile](l.control.Unprepared(ctx, "SHOW BINARY LOGS"))
}

// fileCreated returns when the server started a file of the log.
func (l *changeLog) fileCreated(ctx context.Context, file string) (time.Time, error) {
	s, err := l.dump(ctx, place{file, firstEvent})
	if err != nil {
		return time.Time{}, err
	}
	defer s.close()
	return time.Unix(int64(s.created), 0).UTC(), nil
}

// shortRetention is too little for a nightly job that misses a night.
const shortRetention = 48 * time.Hour

// retentionWarning returns a warning if the server seems to keep little of its log, or "". It judges by
// the oldest file too, because managed servers purge by settings of their own.
func (l *changeLog) retentionWarning(ctx context.Context) (string, error) {
	const consequence = "; a job that does not run within that time, or whose copy takes longer, must copy all tables again. "
	if keeps := l.server.retention(); keeps > 0 && keeps < shortRetention {
		return fmt.Sprintf("the server keeps its binary log for only %v%sRaise binlog_expire_logs_seconds", keeps, consequence), nil
	}

	// Open the oldest file. If its number is 1, the log is only young, and nothing has been purged.
	s, err := l.dump(ctx, place{Offset: firstEvent})
	if err != nil {
		return "", err
	}
	defer s.close()

	age := time.Since(time.Unix(int64(s.created), 0))
	if age < shortRetention && s.at.fileNumber() > 1 {
		return fmt.Sprintf("the server's binary log goes back only %v%sCheck its retention, which Amazon RDS calls 'binlog retention hours'",
			age.Round(time.Second), consequence), nil
	}
	return "", nil
}
