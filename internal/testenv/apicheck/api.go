package main

import (
	"cmp"
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// An api is the packages that other modules can import, by their paths.
type api map[string]*types.Package

// load returns the API of the module in dir.
func load(dir string) (api, error) {
	config := &packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes, BuildFlags: []string{"-pgo=off"}}
	loaded, err := packages.Load(config, "./...")
	if err != nil {
		return nil, fmt.Errorf("loading the packages in %s: %w", dir, err)
	}
	public := api{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("loading %s in %s: %w", p.PkgPath, dir, p.Errors[0])
		}
		if p.Name != "main" && !isInternal(p.Types) {
			adoptAliasedTypes(p.Types)
			public[p.PkgPath] = p.Types
		}
	}
	for _, p := range loaded {
		if isInternal(p.Types) {
			forgetPath(p.Types)
		}
	}
	return public, nil
}

func isInternal(p *types.Package) bool {
	return p != nil && slices.Contains(strings.Split(p.Path(), "/"), "internal")
}

// adoptAliasedTypes makes p the declaring package of each internal type that it exports by an alias,
// which is how importers see it. apidiff knows a type of another package only by its path and name. It
// would report every use of a moved type as a change, and would not look at its methods and fields.
func adoptAliasedTypes(p *types.Package) {
	for _, name := range p.Scope().Names() {
		declared, ok := p.Scope().Lookup(name).(*types.TypeName)
		if !ok || !declared.Exported() || !declared.IsAlias() {
			continue
		}
		if named, ok := declared.Type().(*types.Alias).Rhs().(*types.Named); ok && isInternal(named.Obj().Pkg()) {
			*named.Obj() = *types.NewTypeName(declared.Pos(), p, name, named)
		}
	}
}

// incompatibleChanges returns what can break a program that was written for released, sorted.
func incompatibleChanges(released, current api) (changes []string) {
	for path, old := range released {
		if current[path] == nil {
			changes = append(changes, path+": removed")
			continue
		}
		for _, change := range apidiff.Changes(old, current[path]).Changes {
			if !change.Compatible {
				changes = append(changes, path+": "+change.Message)
			}
		}
	}
	slices.Sort(changes)
	return changes
}

// renamed has the present name of each internal package that a release has called otherwise.
var renamed = map[string]string{"instant": "timeparse", "roster": "memberlists", "schema": "record"}

// forgetPath leaves an internal package only its present name. Exported signatures may name its types, but no importer
// can, so the package may move.
func forgetPath(p *types.Package) {
	name := cmp.Or(renamed[p.Name()], p.Name())
	*p = *types.NewPackage("internal/"+name, name)
}
