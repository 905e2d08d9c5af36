// Package notify publishes what happens to keys: the events of notify-keyspace-events, as in Redis, and refused calls. Who wants to store or
// analyse them subscribes, and the limiter does nothing but limit.
//
// Commands on keys tell their own events. Those that no command tells come from hooks on the shard's engine, which are there only while
// the configuration asks for them: so a call of CL.THROTTLE pays nothing for events that nobody wants. Like all of Redis's events they
// may be lost, here also when subscribers are so far behind that a publisher would have to wait; this is counted.
package notify
