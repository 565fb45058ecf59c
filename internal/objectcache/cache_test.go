package objectcache_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/internal/objectcache"
)

const url = "s3://lake/"

var (
	first  = objectcache.Object{Key: "eu/a/1", Size: 3, Version: "v1", Modified: time.Unix(1, 0)}
	second = objectcache.Object{Key: "us/a/1", Size: 3, Version: "v1", Modified: time.Unix(1, 0)}
)

// read lists a prefix with one object, and reads that from a server that has some text.
func read(t *testing.T, c *objectcache.Cache, prefix string, o objectcache.Object, onServer string) string {
	t.Helper()
	b := c.Bucket("client", url)
	b.AddTree(prefix, []objectcache.Object{o})

	data, err := b.Get(t.Context(), o.Key, func() ([]byte, error) { return []byte(onServer), nil })
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func encode(t *testing.T, c *objectcache.Cache) []byte {
	t.Helper()
	data, err := c.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestOnlyTheListedVersionIsSupplied(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*objectcache.Object)
		want   string
	}{
		"nothing": {func(*objectcache.Object) {}, "old"},
		"version": {func(o *objectcache.Object) { o.Version = "v2" }, "new"},
		"size":    {func(o *objectcache.Object) { o.Size++ }, "new"},
		"time":    {func(o *objectcache.Object) { o.Modified = time.Unix(2, 0) }, "new"},
	} {
		cache := objectcache.Decode(nil)
		read(t, cache, "eu/", first, "old")

		now := first
		c.change(&now)
		if got := read(t, objectcache.Decode(encode(t, cache)), "eu/", now, "new"); got != c.want {
			t.Errorf("after a change of %s, got %q, want %q", name, got, c.want)
		}
	}
}

func TestObjectWithoutVersionIsNotCached(t *testing.T) {
	o := first
	o.Version = ""
	cache := objectcache.Decode(nil)
	read(t, cache, "eu/", o, "old")
	if got := read(t, cache, "eu/", o, "new"); got != "new" {
		t.Errorf("got %q", got)
	}
}

func TestTornCacheIsEmpty(t *testing.T) {
	cache := objectcache.Decode(nil)
	read(t, cache, "eu/", first, "old")

	data := encode(t, cache)
	for length := range len(data) {
		if got := read(t, objectcache.Decode(data[:length]), "eu/", first, "new"); got != "new" {
			t.Fatalf("got %q from %d of %d bytes", got, length, len(data))
		}
	}
}

func TestOnlyObjectsThatAreKnownToBeGoneAreDropped(t *testing.T) {
	cache := objectcache.Decode(nil)
	read(t, cache, "eu/", first, "old")
	read(t, cache, "us/", second, "old")

	cache = objectcache.Decode(encode(t, cache))
	read(t, cache, "us/", second, "new")
	if encode(t, cache) != nil {
		t.Error("an unchanged cache would be stored again")
	}

	cache.Bucket("client", url).AddTree("eu/", nil)
	cache = objectcache.Decode(encode(t, cache))
	if gone, kept := read(t, cache, "eu/", first, "new"), read(t, cache, "us/", second, "new"); gone != "new" || kept != "old" {
		t.Errorf("got %q for the deleted object, and %q for the other", gone, kept)
	}
}

func TestList(t *testing.T) {
	var objects []objectcache.Object
	for key := range strings.FieldsSeq("out/d2/a out/d1/sub/b out/d1/sub/a out/d1/a out/d10/a") {
		objects = append(objects, objectcache.Object{Key: key})
	}
	b := objectcache.Decode(nil).Bucket("client", url)
	b.AddTree("out/d", objects)

	listed, _ := b.List("out/d1/", true)
	if diff := cmp.Diff([]objectcache.Object{{Key: "out/d1/a"}, {Key: "out/d1/sub/"}}, listed); diff != "" {
		t.Error(diff)
	}
	if _, ok := b.List("out/", true); ok {
		t.Error("a tree has answered for a wider prefix")
	}
}
