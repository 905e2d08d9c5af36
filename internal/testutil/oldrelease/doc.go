// Package oldrelease takes earlier releases from the repository's history, for tests of upgrades.
//
// So a test runs what was released, and no copy of it is committed. Without git or the history, the
// test ends as for any missing tool. The TestMain of a package that uses it must call testenv.Main.
package oldrelease
