// Package version has the number of the release.
//
// cellserver and cellgate are released together, and neither links the other's packages.
package version

// Number is the version of both programs. It is raised right after each release.
const Number = "1.2.0"

// Previous is the release before Number, and the oldest with which a node of a cluster or a subcommand works.
const Previous = "1.1.0"
