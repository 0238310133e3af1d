package source

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headcount/tools/parts"
)

// inPartitions has a file read as if it had the columns that its folders name, such as segment=sports. Spark and Hive
// leave those out of the files. It returns what to call in place of take.
//
// Their values become those for records that have none. Where one is no valid value, each record is refused.
func (f *File) inPartitions(partitions []parts.Partition, take func(Found) error) (func(Found) error, error) {
	folder, at, err := f.recordOf(partitions)
	if f.unwanted = folder.unwanted; f.unwanted {
		f.skip(&folder)
	}
	if err != nil || f.unwanted || at.found() == 0 {
		return take, err
	}
	var all Found // what every record gets
	if text := valueOf(folder.texts[roleRemove]); text != "" {
		var problem string
		if all.Remove, problem = f.removal(text); problem != "" {
			return nil, fmt.Errorf("the name of its folder: %s", problem)
		}
		if err := f.checkMark(text, all.Remove); err != nil {
			return nil, fmt.Errorf("the name of its folder: %w", err)
		}
	}
	f.endsByFolder = all.Remove || at[roleExpiry] >= 0 || at[roleLifetime] >= 0
	if f.removed = all.Remove; all.Remove {
		f.Expiry = 1 // so that none is missed
	} else if f.endsByFolder {
		if all.Expiry, all.Problem, err = f.expiry(&folder); err != nil {
			return nil, fmt.Errorf("the name of its folder: %w", err)
		}
		f.Expiry = max(all.Expiry, 1)
	}
	if at[roleSegment] >= 0 {
		title := f.name(&all, &folder, roleSegment, folder.texts[roleSegment], false) // DuckDB 1.4 writes segment=NULL
		switch {
		case f.Segment != "" && title != "" && title != f.Segment:
			return nil, fmt.Errorf("its folder says that the segment is %.130q, and --segment says %q: leave the folder's name out with \"--columns ,-\", or leave out --segment", title, f.Segment)
		case strings.ContainsAny(title, f.Separators):
			return nil, fmt.Errorf("its folder names the segment %q, which --split-segments does not split: write the segments into the files", title)
		case title == "" && f.Segment == "":
			all.refuse("its segment is null in the name of its folder")
		}
		f.Segment = cmp.Or(title, f.Segment, "NULL")
	}
	return func(found Found) error {
		if found.refuse(all.Problem); all.Remove {
			found.Remove, found.Expiry = true, 0
		}
		return take(found)
	}, nil
}

// recordOf finds the roles of the partitions, and takes the partitions that --columns names out of what the file must have. The
// ID is never one of them, since a path such as user=ada/ may mean anything.
func (f *File) recordOf(partitions []parts.Partition) (folder rawRecord, at layout, err error) {
	var names, values, shown []string
	for _, p := range partitions {
		if r, ok := roleOf(p.Column, f.Columns); ok && r != roleID {
			names, values, shown = append(names, p.Column), append(values, p.Value), append(shown, p.Column+"=…/")
		}
	}
	if at, err = f.findColumns(names); err != nil {
		return folder, at, fmt.Errorf("the names of its folders: %w", err)
	}
	f.Notes.took(shown, at)
	f.Columns = slices.Clone(f.Columns)
	for r, i := range at {
		if i < 0 {
			continue
		}
		folder.texts[r] = values[i]
		if chosen := slices.Index(f.Columns, names[i]); chosen >= 0 {
			f.Columns[chosen] = "-"
		}
	}
	f.siftFolders(partitions, &folder, names, at)
	if folder.problem != "" && !folder.unwanted {
		err = fmt.Errorf("the name of its folder: %s", folder.problem)
	} else if folder.doubt != nil && !folder.unwanted {
		err = fmt.Errorf("the name of its folder: %w", folder.doubt)
	}
	return folder, at, err
}

// siftFolders applies the conditions on partitions, and leaves the others to the file. names are the partitions with roles.
func (f *File) siftFolders(partitions []parts.Partition, folder *rawRecord, names []string, at layout) {
	values := map[string]string{}
	for _, p := range partitions {
		if values[p.Column] = p.Value; !slices.Contains(names, p.Column) {
			names = append(names, p.Column)
		}
	}
	s := f.newSieve(names, at)
	s.setColumns(slices.DeleteFunc(s.columns, func(c sieveColumn) bool { return c.at < 0 }))
	s.sift(folder, len(names), func(at int) string { return values[names[at]] })
	f.Where = slices.DeleteFunc(slices.Clone(f.Where), func(c Condition) bool { return slices.Contains(names, c.Column) })
}

// otherSegment is the error of a record whose segment is not the one that --segment, or its folder, gives to all.
type otherSegment struct{ title, given string }

func (e *otherSegment) Error() string {
	return fmt.Sprintf("the segment is %q, and --segment says %q: leave the column out with \"--columns ,-\", or leave out --segment", e.title, e.given)
}
