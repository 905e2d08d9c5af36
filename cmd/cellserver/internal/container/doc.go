// Package container is what the program does differently in its image, so that the image can take
// the place of Redis's: the entry point, the defaults of redis-server, the settings in other images'
// environment variables, what the health check needs to find the server, and advice on a volume that
// belongs to another user.
//
// The Dockerfile sets CELLSERVER_IMAGE, and none of this applies without it. In particular, a link
// named redis-server on an ordinary machine still listens on loopback only.
package container
