// Package version has the number of the release.
//
// cellserver and cellgate are released together, and neither links the other's packages.
package version

// Number is the version of both programs. It is raised right after each release.
const Number = "1.1.0"
