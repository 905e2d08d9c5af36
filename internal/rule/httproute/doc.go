// Package httproute says which paths and methods an application's router may take a request for.
// A limit on /login must also hold for //login and /%6cogin, since a client can choose the spelling.
// cellgate's conditions and cellserver replay share it, so that a replay selects the same requests.
package httproute
