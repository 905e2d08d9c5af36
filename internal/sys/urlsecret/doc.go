// Package urlsecret keeps a URL's password out of the errors of a program that has got the URL by mistake,
// as in the place of a file. It also finds such passwords for package cmdline.
//
// Such an error may come from anywhere, and may have the URL quoted or cleaned as a path.
package urlsecret
