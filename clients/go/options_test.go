package norikv

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestAnOptionCompilesOnlyWithTheCallsThatTakeIt(t *testing.T) {
	const levels, expiries = " Linearizable Lease", " TTL ExpiresAt KeepTTL"
	const get, view = levels + " Stale IncludeExpiry", levels + " IncludeExpiry KeysOnly InSnapshot"
	takes := map[string]string{
		"Client.Get Client.GetJSON":                                  get,
		"Client.GetMany":                                             get + " InSnapshot NoSnapshot",
		"Client.Scan Client.Page Client.Count":                       get + " InSnapshot NoSnapshot KeysOnly",
		"Snapshot.Scan Snapshot.Page Snapshot.Count Tx.Scan Tx.Page": view,
		"Client.Txn Client.Snapshot Client.SnapshotPrefix":           levels,
		"Client.Transact":                                            levels + " MaxAttempts VersionsTo",
		"Client.Update":                                              levels + expiries + " MaxAttempts",
		"Put PutJSON Client.Put Client.PutJSON":                      expiries + " IfAbsent IfVersion",
		"Tx.Put Tx.PutJSON":                                          expiries,
		"Delete Client.Delete Client.Touch":                          "IfVersion",
		"Client.DeletePrefix":                                        "AllowEmptyPrefix",
		"Client.Lock Client.TryLock":                                 "LockTTL LockValue",

		"Increment Client.Increment Client.IncrementWithExpiry Tx.Increment": "TTL Min Max",
	}
	wanted, options := map[string][]string{}, []string{}
	for calls, taken := range takes {
		options = append(options, strings.Fields(taken)...)
		for call := range strings.FieldsSeq(calls) {
			wanted[call] = strings.Fields(taken)
		}
	}
	functions := exportedFunctions()
	for call, signature := range functions {
		if !signature.Variadic() {
			continue
		}
		last := signature.Params().At(signature.Params().Len() - 1)
		if last.Name() != "options" || call == "Connect" || call == "WithDialOptions" {
			continue
		}
		for _, option := range options {
			compiles := types.AssignableTo(functions[option].Results().At(0).Type(), last.Type().(*types.Slice).Elem())
			if compiles != slices.Contains(wanted[call], option) {
				t.Errorf("%s with %s compiles: %v", call, option, compiles)
			}
		}
		if wanted[call] == nil {
			t.Errorf("%s has no row", call)
		}
		delete(wanted, call)
	}
	if len(wanted) > 0 {
		t.Errorf("these rows have no call: %v", wanted)
	}
}

// exportedFunctions type-checks the package's declarations, and returns its functions and methods by name.
func exportedFunctions() map[string]*types.Signature {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range must(filepath.Glob("*.go")) {
		if !strings.HasSuffix(name, "_test.go") {
			files = append(files, must(parser.ParseFile(positions, name, nil, 0)))
		}
	}
	// Imports would be slow, and no option's type depends on one. So their errors are ignored.
	config := types.Config{IgnoreFuncBodies: true, Error: func(error) {}}
	checked, _ := config.Check("norikv", positions, files, nil)
	functions := map[string]*types.Signature{}
	for _, name := range checked.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch declared := checked.Scope().Lookup(name).Type().(type) {
		case *types.Signature:
			functions[name] = declared
		case *types.Named:
			for method := range declared.Methods() {
				if method.Exported() {
					functions[name+"."+method.Name()] = method.Signature()
				}
			}
		}
	}
	return functions
}
