package sftp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
)

// refusalNote holds the latest failedProbe.
const refusalNote = stage.Hidden + "/sftp-refused"

// retestPause is the time between the probes of a server that takes their files.
const retestPause = 24 * time.Hour

// failedProbe is the error of a probe whose file may not have been taken back.
type failedProbe struct {
	error    `json:"-"`
	File     string    `json:"file"`
	Taken    bool      `json:"taken"` // the file disappeared; otherwise it could not be renamed
	TempName string    `json:"temp_name"`
	At       time.Time `json:"at"`
}

func (f failedProbe) Unwrap() error { return f.error }

func (s *sink) rememberRefusal(ctx context.Context, err error, now time.Time) {
	if failed, ok := errors.AsType[failedProbe](err); ok {
		failed.TempName, failed.At = s.tempName, now
		data, _ := json.Marshal(failed)               // it has only plain values
		_ = s.records.PutNote(ctx, refusalNote, data) // otherwise the next run tests again
	}
}

// recheckRefusal fails, without creating a file, if the refusal in the data of refusalNote still applies.
func (s *sink) recheckRefusal(ctx context.Context, data []byte, now time.Time) error {
	var last failedProbe
	switch {
	case json.Unmarshal(data, &last) != nil || last.TempName != s.tempName:
	case !last.Taken:
		if err := s.renameLeftover(ctx, s.path(path.Base(last.File))); err != nil {
			return err
		}
	case now.Sub(last.At) < retestPause:
		return fmt.Errorf("%w. The server is tested once a day; to test it now, delete %s/%s", errTaken(last.File), s.recordsAt.To, refusalNote)
	}
	return s.records.Remove(ctx, refusalNote)
}

func (s *sink) renameLeftover(ctx context.Context, name string) error {
	if left, err := s.lookup(ctx, name); left == nil || err != nil {
		return err
	}
	free, err := s.scratchName()
	if err != nil {
		return err
	}
	if err = s.rename(ctx, name, free); isReply(err) {
		return errNoRename(err)
	}
	_, _ = s.session.Remove(ctx, free, false) // a later probe tries again
	return err
}

func errNoRename(reply error) error {
	return misconfigured("the server forbids renaming (%v); ask its owner to allow that, %s", reply, adviceDirect())
}

func errTaken(temp string) error {
	return advice.Errorf("%w: the temporary file %s disappeared after its upload; set %s to a name that the receiver ignores, %s",
		stage.ErrUnpublishable, path.Base(temp), advice.ConnectorKey("sftp", "temp_name"), adviceDirect())
}
