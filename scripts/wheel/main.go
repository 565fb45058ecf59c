// Wheel packs a clinkctl binary as a Python wheel without Python code, so that nothing stands between a
// scheduler and the process. See https://packaging.python.org/specifications/binary-distribution-format/.
//
//	wheel NAME VERSION OS_ARCH UNIX_TIME BINARY DIR [LICENSE...]
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// platforms has the tags of each target. A static binary needs no particular C library.
var platforms = map[string]string{
	"linux_amd64":   "manylinux_2_17_x86_64.manylinux2014_x86_64.musllinux_1_1_x86_64",
	"linux_arm64":   "manylinux_2_17_aarch64.manylinux2014_aarch64.musllinux_1_1_aarch64",
	"darwin_amd64":  "macosx_12_0_x86_64",
	"darwin_arm64":  "macosx_12_0_arm64",
	"windows_amd64": "win_amd64",
	"windows_arm64": "win_arm64",
}

func main() {
	if err := pack(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

var releaseVersion = regexp.MustCompile(`^(\d+\.\d+\.\d+)(?:-(?:(a|b|rc)[a-z]*\.?(\d+)|SNAPSHOT-([0-9a-f]+)))?$`)

// pythonVersion converts a version of goreleaser to one of PEP 440.
func pythonVersion(version string) (string, error) {
	m := releaseVersion.FindStringSubmatch(version)
	if m == nil {
		return "", fmt.Errorf("version %s has no form in PEP 440", version)
	}
	number, stage, serial, commit := m[1], m[2], m[3], m[4]
	if commit != "" {
		return number + ".dev0+g" + commit, nil
	}
	return number + stage + serial, nil
}

type entry struct {
	name string
	mode fs.FileMode
	data []byte
}

func pack(args []string) error {
	if len(args) < 6 || platforms[args[2]] == "" {
		return fmt.Errorf("got %q, want NAME VERSION OS_ARCH UNIX_TIME BINARY DIR [LICENSE...]", args)
	}
	name := args[0]
	platform := platforms[args[2]]
	binary := args[4]
	dir := args[5]
	licenses := args[6:]
	version, err := pythonVersion(args[1])
	if err != nil {
		return err
	}
	seconds, err := strconv.ParseInt(args[3], 10, 64)
	if err != nil {
		return err
	}
	stem := strings.ReplaceAll(name, "-", "_") + "-" + version
	info := stem + ".dist-info/"
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	entries := []entry{{stem + ".data/scripts/" + filepath.Base(binary), 0o755, program}}
	metadata := fmt.Sprintf("Metadata-Version: 2.4\nName: %s\nVersion: %s\nSummary: Batch exactly-once export\nLicense-Expression: Apache-2.0\n", name, version)
	for _, file := range licenses {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		entries = append(entries, entry{info + "licenses/" + filepath.Base(file), 0o644, text})
		metadata += "License-File: " + filepath.Base(file) + "\n"
	}
	wheel := "Wheel-Version: 1.0\nGenerator: clinkctl\nRoot-Is-Purelib: false\n"
	for tag := range strings.SplitSeq(platform, ".") {
		wheel += "Tag: py3-none-" + tag + "\n"
	}
	entries = append(entries, entry{info + "METADATA", 0o644, []byte(metadata)}, entry{info + "WHEEL", 0o644, []byte(wheel)})
	data, err := archive(withRecord(entries, info+"RECORD"), time.Unix(seconds, 0).UTC())
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, stem+"-py3-none-"+platform+".whl"), data, 0o644)
}

// withRecord adds the list of all entries and their digests.
func withRecord(entries []entry, name string) []entry {
	var record []byte
	for _, e := range entries {
		sum := sha256.Sum256(e.data)
		record = fmt.Appendf(record, "%s,sha256=%s,%d\n", e.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(e.data))
	}
	return append(entries, entry{name, 0o644, fmt.Appendf(record, "%s,,\n", name)})
}

func archive(entries []entry, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, e := range entries {
		header := &zip.FileHeader{Name: e.name, Method: zip.Deflate, Modified: modified}
		header.SetMode(e.mode)
		w, err := z.CreateHeader(header)
		if err == nil {
			_, err = w.Write(e.data)
		}
		if err != nil {
			return nil, err
		}
	}
	err := z.Close()
	return out.Bytes(), err
}
