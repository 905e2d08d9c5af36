// This folder has no Go code. The file keeps ./... out of node_modules, where some packages do.
module github.com/cellserver/cellserver/clients/node
