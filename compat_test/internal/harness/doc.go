// Package harness has what the packages in compat_test share. They use the built programs as a
// stranger would: by their command lines, with real clients, over sockets.
//
// The default level has only smoke tests of the two programs, and runs beside other packages. Begin
// any other test with testenv.SkipUnlessAll. make test-all runs one package at a time.
//
// Whatever a helper starts ends with the test. Paths are relative to the test's own folder, which
// must be directly below compat_test.
//
// A helper that only one package needs belongs in that package. The harness imports neither gRPC nor
// the server, since every package would then have to link them.
package harness
