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

// A graph has the module's packages, by folder.
type graph map[string]goPackage

type goPackage struct {
	ImportPath                                  string
	Deps, TestImports, XTestImports, EmbedFiles []string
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
	return g, nil
}

// reachedBy returns the sorted folders whose tests a file can affect. The file may have been deleted.
func (g graph) reachedBy(file string, importsOnly bool) (folders []string) {
	owner, compiled := g.ownerOf(file)
	if owner != "" {
		folders = append(folders, owner)
	}
	for folder, p := range g {
		if compiled && g.links(slices.Concat([]string{folder}, p.TestImports, p.XTestImports), owner) {
			folders = append(folders, folder)
		}
	}
	known := owner != "" || isIn(checkedAlways, file)
	for folder, r := range rules {
		reads := owner == "" && isIn(r.reads, file)
		starts := compiled && g.links(r.starts, owner)
		known = known || reads
		if !importsOnly && (reads || starts) {
			folders = append(folders, folder)
		}
	}
	if !known {
		return []string{everything}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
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
