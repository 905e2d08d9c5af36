// Package settings reads cellgate's flags and the environment variables of envoyproxy/ratelimit.
//
// A flag beats a variable. A variable that has no effect here is listed in [Settings.Ignored], and
// one that cannot be ignored safely, such as another backend, is an error.
package settings
