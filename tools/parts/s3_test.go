package parts_test

import (
	"bytes"
	"io"
	"os"
	"testing"

	"headcount/internal/testenv/minio"
	"headcount/tools/parts"
)

func TestAWorkbookInS3IsOnePart(t *testing.T) {
	workbook, err := os.ReadFile("../workbook/testdata/openpyxl.xlsx")
	if err != nil {
		t.Fatal(err)
	}
	minio.Start(t).Put(t, "list", workbook)
	set, err := parts.List(t.Context(), []string{minio.URL + "list"}, func(r io.Reader) io.Reader { return r })
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	part := set.Parts[0]
	file, err := part.OpenAt()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got, err := io.ReadAll(io.NewSectionReader(file, 0, part.Size)); !set.Single || !part.IsWorkbook || !bytes.Equal(got, workbook) {
		t.Errorf("%+v has %d bytes of %d, %v", set, len(got), len(workbook), err)
	}
}
