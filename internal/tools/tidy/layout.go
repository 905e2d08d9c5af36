package tidy

import "slices"

// checkLinking keeps the server out of the library and cellgate, through however many imports. Their
// test support may link it.
func checkLinking(t *tree, report report) {
	checkFoldersExist(t, slices.Concat(t.server, t.callers), report)
	through := map[string]bool{} // the other packages that link it
	for grown := true; grown; {
		grown = false
		for file := range t.programFiles() {
			for _, imported := range t.ownImports(file) {
				if (t.server.has(imported) || through[imported]) && !through[file.folder] {
					through[file.folder], grown = true, true
				}
			}
		}
	}
	for file := range t.productFiles() {
		for spec, imported := range t.ownImports(file) {
			if t.callers.has(file.folder) && (t.server.has(imported) || through[imported]) {
				report(t.at(spec.Pos()), "%s links the server, which %s must reach over the network", imported, file.folder)
			}
		}
	}
}

// checkSupport keeps test support out of the product.
func checkSupport(t *tree, report report) {
	checkFoldersExist(t, t.testSupport, report)
	for file := range t.productFiles() {
		for spec, imported := range t.ownImports(file) {
			if t.isTestSupport(imported) {
				report(t.at(spec.Pos()), "only tests and benchmarks may import %s", imported)
			}
		}
	}
}

// checkFoldersExist keeps a rule from lapsing when its package moves.
func checkFoldersExist(t *tree, named folders, report report) {
	for _, folder := range named {
		if !t.folders[folder] {
			report(folder, "house.go names this folder, which does not exist")
		}
	}
}
