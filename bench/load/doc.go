// Command load measures a running server: cellserver, or Redis with redis-cell.
//
//	go run ./bench/load                             # closed loop: how many calls a second?
//	go run ./bench/load -rate 200000 -clients 4     # open loop: how long do they take?
//	go run ./bench/load -distribution zipf -refused 0.2 -form short-lived
//	REDISCLI_AUTH=secret go run ./bench/load -user app -tls -cacert ca.pem
//
// It first makes one call on each key, and checks all replies. It keeps one core busy. Package
// loadgen says how latency is counted.
//
// Do not use a production server. Long-lived keys stay for an hour for each call on them, and those of
// the form window for up to a year. Each run has new keys unless -namespace is given. A user needs
// the keys key:*, or {* for the forms tag and three. No client certificate is shown.
//
// The form check calls CL.CHECK, and needs these lines in the server's policy file:
//
//	load minute 100/1m burst 20
//	load month 10000/month
package main
