package namenode

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Client speaks to HDFS. Paths are absolute and clean. An error is fs.ErrNotExist, fs.ErrExist or ErrOpen where a NameNode
// has said so, ErrFalse or ErrPermanent where it has, and ErrUnsent where nothing can have been done; what else it is tells
// nothing about what was done. Every call
// ends within a time of the client's own.
type Client interface {
	// Stat describes a file or folder.
	Stat(ctx context.Context, name string) (Info, error)
	// List describes what is in a folder, all of it.
	List(ctx context.Context, dir string) ([]Info, error)
	// Mkdirs makes a folder and its parents.
	Mkdirs(ctx context.Context, dir string) error
	// Create begins a new file in a folder that exists, and must not make the folder: a file that is given up must not
	// come back with it.
	Create(ctx context.Context, name string) (Upload, error)
	// Rename gives a file another name. It replaces nothing: fs.ErrExist.
	Rename(ctx context.Context, from, to string) error
	// Remove removes a file or folder for good, with all that is in it where all is set. It tells whether it was there.
	Remove(ctx context.Context, name string, all bool) (was bool, err error)
	// Checksum is that of a file that is closed, as HDFS computes it; of an open one ErrOpen.
	Checksum(ctx context.Context, name string) (Checksum, error)
	// Read reads a file from an offset, so many bytes or, where that is negative, to its end.
	Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	io.Closer
}

// Optional interfaces of a Client, detected by type assertion.
type (
	// OpenChecker tells cheaply whether a file is open for writing.
	OpenChecker interface {
		// IsOpen returns errors.ErrUnsupported if the server lacks the call.
		IsOpen(ctx context.Context, name string) (bool, error)
	}
	// Restricted is a client that cannot read or write every kind of file.
	Restricted interface {
		// CheckSupported returns stage.ErrRefused if the file, or files created in the directory,
		// would be read or written incorrectly.
		CheckSupported(name string, info Info) error
	}
	// XAttrs reads and writes extended attributes.
	XAttrs interface {
		// SetXAttr creates or replaces an attribute.
		SetXAttr(ctx context.Context, name, key, value string) error
		// XAttr returns "" if the file does not have the attribute.
		XAttr(ctx context.Context, name, key string) (string, error)
	}
)

// Upload is a file that is being written, by one goroutine at a time. It ends with Finish or GiveUp.
type Upload interface {
	io.Writer
	// Finish ends the file. Its nil says that the server has acknowledged all of it, and nothing else does.
	Finish(ctx context.Context) error
	// GiveUp ends without a word to the server that could be taken for the end of a whole file. What is there now, or
	// will be, is the caller's to remove.
	GiveUp()
}

// Info describes a file or folder.
type Info struct {
	Name    string // in a list: the last element
	ID      int64  // the number of its inode, which no other file of the cluster has had; 0: the server does not tell
	Dir     bool
	Size    int64 // bytes
	ModTime time.Time
	Group   string

	Encrypted    bool // in an encryption zone
	ErasureCoded bool // has an erasure coding policy, its own or inherited
}

// Errors of clients.
var (
	ErrOpen   = errors.New("the file is open for writing")
	ErrUnsent = errors.New("server unreachable")
	// ErrFalse is an answer that says no and not why. It may have been done all the same.
	ErrFalse = errors.New("the server returned false")
	// ErrPermanent says that another try would be answered alike.
	ErrPermanent = errors.New("permanent failure")
)

// Options are what a sink is made with.
type Options struct {
	Backend  string // the name in handles
	At       string // the address, as people write it
	As       string // the one file that is all of the destination; "" where the folder is
	Dir      string // the folder's path
	Client   Client
	Random   io.Reader // must give bytes that nobody else gets
	Sleep    func(ctx context.Context, d time.Duration) error
	Block    int64 // size of a file's blocks in bytes
	Checksum bool  // compare checksums
	Retries  int   // tries of an upload

	Set bool // as stage.Place has it
	Run runstate.Token

	Passive bool   // see stage.Place
	Cleaned bool   // likewise
	ID      string // likewise
	Member  bool   // it belongs to a table set, so Probe may not be called
}

// Sink is an open destination.
type Sink struct {
	Options
	hidden string // the folder of what readers do not see
	away   string // where a set is until it appears; "" of what is none, or belongs to no run
	id     string
	idFile int64 // the number of the file that the id is in

	existing string // the closest ancestor of hidden that a passive Open found, if there was no ID

	gate stage.Gate

	fresh sync.Map // notes that were put and not read since, by name

	checkedDirs sync.Map               // directories that passed checkTarget
	warning     atomic.Pointer[string] // set by checkTarget

	algorithmMu sync.Mutex
	algorithm   string // of the server's checksums, once it is known
}

var (
	_ stage.Directory = (*Sink)(nil)
	_ stage.Restager  = (*Sink)(nil)
	_ stage.Warner    = (*Sink)(nil)
)

// Open opens a destination. create makes it if it is absent; otherwise an absent one is fs.ErrNotExist.
func Open(ctx context.Context, o Options, create bool) (stage.Sink, error) {
	if err := ctx.Err(); err != nil {
		return nil, errors.Join(err, o.Client.Close())
	}
	s := newSink(o)
	err := s.openID(ctx, create)
	if err == nil && create && o.Member && !o.Passive { // the root's probe does not cover this directory
		err = s.explainDenied(s.checkTarget(ctx, "."))
	}
	if err != nil {
		if o.Set && errors.Is(err, fs.ErrNotExist) {
			if _, taken := (&set{Sink: s}).appeared(ctx, o.Run); taken != nil {
				err = fmt.Errorf("%w; %w", taken, err)
			}
		}
		if errors.Is(err, ErrPermanent) {
			if at := s.fileAt(ctx); at != "" {
				err = stage.Refuse(fmt.Errorf("%s is a file, not a directory; choose another destination: %w", at, err))
			}
		}
		return nil, errors.Join(err, o.Client.Close())
	}
	if o.Set {
		return &set{Sink: s}, nil
	}
	return s, nil
}

func newSink(o Options) *Sink {
	s := &Sink{Options: o, hidden: path.Join(o.Dir, stage.Hidden)}
	if o.Set {
		s.hidden = path.Join(path.Dir(o.Dir), stage.Hidden, setPrefix+path.Base(o.Dir))
	}
	if o.Set && o.Run != "" {
		s.away = path.Join(s.hidden, wholePrefix+string(o.Run))
	}
	return s
}

// fileAt gives the destination's path, or the part of it, that is a file; "" where none is seen to be.
func (s *Sink) fileAt(ctx context.Context) string {
	for at := s.Dir; at != "/"; at = path.Dir(at) {
		if is, err := s.Client.Stat(ctx, at); err == nil && is.Dir {
			return ""
		} else if err == nil {
			return at
		}
	}
	return ""
}

const (
	idNote  = stage.IDNote
	idBytes = 16 // 128 bits
)

// openID learns which destination this is. Of two processes that make an id at the same time, the first wins.
func (s *Sink) openID(ctx context.Context, create bool) error {
	readErr := s.readID(ctx)
	if !errors.Is(readErr, fs.ErrNotExist) {
		return readErr
	}
	id, err := s.recoverID(ctx)
	if err != nil {
		return err
	}
	if s.Passive {
		s.id = id
		s.existing, _, err = s.nearestExisting(ctx, s.hidden)
		return err
	}
	if id == "" {
		if !create {
			return readErr
		}
		if id, err = s.newID(ctx); err != nil {
			return err
		}
	}
	if err := s.Client.Mkdirs(ctx, s.in(stage.Hidden)); err != nil {
		return err
	}
	if err := s.put(ctx, idNote, []byte(id+"\n")); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.readID(ctx)
}

// recoverID returns the ID that the destination's marks were written under, or "" if it has none.
func (s *Sink) recoverID(ctx context.Context) (string, error) {
	staging, err := s.Client.Stat(ctx, s.hidden)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if err := checkSupported(s.Client, s.Dir, staging); err != nil {
		return "", err
	}
	marks, err := s.Marks(ctx)
	if err != nil {
		return "", err
	}
	identity, err := stage.RecoverIdentity(s.At, marks, func(name string) ([]byte, error) {
		data, _, err := s.get(ctx, name)
		return data, err
	})
	if err != nil || identity == "" {
		return "", err
	}
	_, id, _ := strings.Cut(identity, ":")
	if !isID(id) || identity != (stage.Place{}).DirectoryIdentity(s.scheme(), id) {
		return "", stage.Refuse(fmt.Errorf("%s is missing and the commit records beside it belong to another destination (%s); restore it from a backup", s.in(idNote), identity))
	}
	return id, nil
}

// newID returns an ID for a new destination, if the client can write there.
func (s *Sink) newID(ctx context.Context) (string, error) {
	if client, ok := s.Client.(Restricted); ok {
		dir, info, err := s.nearestExisting(ctx, s.hidden)
		if err != nil {
			return "", err
		}
		if err := client.CheckSupported(dir, info); err != nil {
			return "", err
		}
	}
	if s.ID != "" {
		return s.ID, nil
	}

	id, err := s.random(idBytes)
	if err != nil {
		return "", err
	}
	return stage.PortableID(id), nil
}

func (s *Sink) readID(ctx context.Context) error {
	data, is, err := s.get(ctx, idNote)
	if err != nil {
		return err
	}
	id, ok := strings.CutSuffix(string(data), "\n")
	if !ok || !isID(id) {
		return fmt.Errorf("%s/%s does not contain a valid destination ID; restore it from a backup or from the \"id\" field in `clinkctl journal show`", s.At, idNote)
	}
	if s.isPOSIX() {
		is.ID = noFileID
	}
	if is.ID == 0 {
		return fmt.Errorf("%w: the server does not report fileId, which is needed to verify a commit; connect to a NameNode instead of HttpFS", stage.ErrRefused)
	}
	s.id, s.idFile = id, is.ID
	return nil
}

func isID(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == idBytes && s == strings.ToLower(s)
}

// check makes sure that what is at the destination's path is still the destination that was opened.
func (s *Sink) check(ctx context.Context) error {
	if s.Passive && s.idFile == 0 || s.Cleaned {
		return nil
	}
	same, err := s.sameID(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s has no %s", stage.ErrElsewhere, s.At, idNote)
	case err != nil:
		return err
	case !same:
		return fmt.Errorf("%w: %s in %s has been replaced", stage.ErrElsewhere, idNote, s.At)
	}
	return nil
}

// Identity is the same over every protocol.
func (s *Sink) Identity() string { return stage.Place{File: s.As}.DirectoryIdentity(s.scheme(), s.id) }

// Wide is how many artifacts are finished at once: nothing of that is work for this machine.
func (s *Sink) Wide() int { return 16 }

// enter begins a call. leave ends it; Close waits for that.
func (s *Sink) enter(ctx context.Context) (leave func(), err error) {
	leave, err = s.gate.Enter(ctx)
	if err != nil {
		return nil, fmt.Errorf("destination %s: %w", s.At, err)
	}
	return leave, nil
}

// enterHere begins a call that needs the destination to be the one that was opened.
func (s *Sink) enterHere(ctx context.Context) (leave func(), err error) {
	if leave, err = s.enter(ctx); err != nil {
		return nil, err
	}
	if err = s.check(ctx); err != nil {
		leave()
		return nil, err
	}
	return leave, nil
}

// Close waits for the calls that are in flight; those that come later are refused.
func (s *Sink) Close() error {
	return errors.Join(s.gate.Close(), s.Client.Close())
}

// in is the path of what is hidden; its name is relative to the destination.
func (s *Sink) in(name string) string {
	return path.Join(s.hidden, strings.TrimPrefix(name, stage.Hidden))
}

// at is where a name leads that is relative to the destination.
func (s *Sink) at(ctx context.Context, name string) string {
	if strings.HasPrefix(name, stage.Hidden+"/") {
		return s.in(name)
	}
	return path.Join(s.shown(ctx), name)
}

// shown is the folder of what is published.
func (s *Sink) shown(ctx context.Context) string {
	if s.away != "" {
		if _, err := s.Client.Stat(ctx, s.away); !errors.Is(err, fs.ErrNotExist) {
			return s.away // where it did not answer, the call that follows tells
		}
	}
	return s.Dir
}

// random gives so many random bytes in hex.
func (s *Sink) random(n int) (string, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(s.Random, b); err != nil {
		return "", fmt.Errorf("generate random name: %w", err)
	}
	return hex.EncodeToString(b), nil
}

// remove removes a file or folder. A server that answers that it was not there is believed when it is not there.
func (s *Sink) remove(ctx context.Context, name string, all bool) error {
	for range 2 {
		was, err := s.Client.Remove(ctx, name, all)
		if was || err != nil {
			return err
		}
		if _, err := s.Client.Stat(ctx, name); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return fmt.Errorf("remove %s: %w and the path still exists", name, ErrFalse)
}
