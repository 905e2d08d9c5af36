// Package passwords reads users' passwords from the files in password-dir, such as a mounted Secret.
//
// The file NAME holds a password of the user NAME, and NAME-previous may hold a second. Servers and
// clients learn of a change at different times, so a password that has left the directory stays valid
// for a grace period. A file that cannot be read revokes nothing. A new password counts once two looks
// have found the same. It also overrides the rule nopass.
//
// A file stands for its whole content, which a client gets from the same Secret, and also for the
// text as it was typed, before echo or an editor added to it. ACL SETUSER sees two passwords.
//
// The files of masteruser also give masterauth, unless the configuration has one for a server with
// other passwords. The previous password is preferred, since the other servers may not have the new
// one yet. It is the whole content, which every release accepts.
package passwords
