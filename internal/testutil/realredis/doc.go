// Package realredis is for tests that compare with Redis itself: it finds Redis's programs and starts its server.
//
// On a machine without a suitable Redis, such a test is skipped, with the reason. CELLSERVER_REQUIRE_TOOLS=1,
// which CI sets, turns that into a failure, so that no test is skipped unnoticed.
package realredis
