package parts_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"headcount/internal/testenv/minio"
	"headcount/tools/parts"
)

func TestWhatRedshiftAndAthenaWriteBesideTheDataIsSkipped(t *testing.T) {
	const query, manifest = "0a1b2c3d-0000-4000-8000-0123456789ab", "{\n  \"entries\": [\n    {\"url\":\"s3://lists/unload/0000_part_00\"}\n  ]\n}"
	want := []string{"0000_part_00", query + ".csv", "flight-manifest.csv", "passenger_manifest"}
	files := fstest.MapFS{"manifest": {Data: []byte(manifest)}, "users_manifest": {Data: []byte(`{"entries":[]}`)}}
	for _, name := range append([]string{"q.csv.metadata", query + ".metadata", query + "-manifest.csv"}, want...) {
		files[name] = &fstest.MapFile{Data: []byte("u1\n")}
	}
	check := func(t *testing.T, path string) {
		set, err := parts.List(t.Context(), []string{path}, func(r io.Reader) io.Reader { return r })
		if err != nil {
			t.Fatal(err)
		}
		defer set.Close()
		if !slices.EqualFunc(set.Parts, want, func(p parts.Part, name string) bool { return strings.HasSuffix(p.Name, name) }) || len(set.LeftOut) > 0 {
			t.Errorf("%s: %+v, left out %q; want %q", path, set.Parts, set.LeftOut, want)
		}
	}
	var packed bytes.Buffer
	folder, archive, packer := t.TempDir(), filepath.Join(t.TempDir(), "unload.zip"), zip.NewWriter(&packed)
	if err := errors.Join(os.CopyFS(folder, files), packer.AddFS(files), packer.Close(), os.WriteFile(archive, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	check(t, folder)
	check(t, archive)
	t.Run("S3", func(t *testing.T) {
		server := minio.Start(t)
		for name, file := range files {
			server.Put(t, "unload/"+name, file.Data)
		}
		check(t, minio.URL+"unload/")
	})
}
