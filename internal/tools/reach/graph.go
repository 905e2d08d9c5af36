package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

const (
	module     = "github.com/cellserver/cellserver/"
	everything = "*"
)

// A scope says how far a file reaches. The package's comment describes each.
type scope string

const (
	own     scope = "own"
	imports scope = "imports"
	subject scope = "subject"
)

// A graph has the module's packages and the other folders with tests, by folder.
type graph map[string]goPackage

type goPackage struct {
	ImportPath                                  string
	Deps, TestImports, XTestImports, EmbedFiles []string

	tests testIndex // only for folders with a rule
}

func load(root string) (graph, error) {
	list := exec.Command("go", "list", "-json=ImportPath,Deps,TestImports,XTestImports,EmbedFiles", "./...")
	list.Dir, list.Stderr = root, os.Stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	g := graph{}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		g[strings.TrimPrefix(p.ImportPath, module)] = p
	}
	for folder := range rules {
		p := g[folder]
		p.tests, err = indexTests(os.DirFS(path.Join(root, folder)))
		if err != nil {
			return nil, err
		}
		g[folder] = p
	}
	return g, nil
}

// reachedBy returns the sorted folders whose tests must run for a file. The file may have been deleted.
func (g graph) reachedBy(file string, s scope) (folders []string) {
	owner, compiled := g.ownerOf(file)
	known := owner != "" || isIn(checkedAlways, file)
	for folder, p := range g {
		r := rules[folder]
		reads := owner == "" && (isIn(r.reads, file) || p.tests.readersOf(file) != nil)
		known = known || reads
		linked := compiled && g.links(slices.Concat([]string{folder}, p.TestImports, p.XTestImports), owner)
		var reached bool
		switch s {
		case own:
			reached = compiled && strings.HasPrefix(owner, folder+"/internal/")
		case imports:
			reached = linked
		case subject:
			started := compiled && g.links(r.starts, owner) && (!isIn(separateCommands, owner) || g.links(r.runs, owner))
			unrelated := r.subject != nil && g.links([]string{cellserver}, owner) && !isIn(r.subject, file)
			reached = reads || (linked || started) && !unrelated
		}
		if reached || folder == owner {
			folders = append(folders, folder)
		}
	}
	if !known {
		return []string{everything}
	}
	slices.Sort(folders)
	return folders
}

// ownerOf returns the package that a file belongs to, if any, and whether its importers get the file too.
func (g graph) ownerOf(file string) (owner string, compiled bool) {
	for folder, p := range g {
		name, inside := strings.CutPrefix(file, folder+"/")
		switch {
		case !inside:
		case slices.Contains(p.EmbedFiles, name):
			return folder, true
		case strings.HasPrefix(name, "testdata/"):
			return folder, false
		case path.Dir(file) == folder && (path.Ext(name) == ".go" || path.Ext(name) == ".s"):
			return folder, !strings.HasSuffix(name, "_test.go")
		}
	}
	return "", false
}

// links reports whether one of the packages, given as folders or import paths, is or imports the folder.
func (g graph) links(packages []string, folder string) bool {
	return slices.ContainsFunc(packages, func(name string) bool {
		name = strings.TrimPrefix(name, module)
		return name == folder || slices.Contains(g[name].Deps, module+folder)
	})
}

// isIn reports whether a file is one of the paths, or below one.
func isIn(paths []string, file string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(file+"/", p+"/") })
}
