# This is the dynamic configuration for traefik.yaml. Requests pass if cellgate is down or slow.
#
# Clients see the quota headers only on a refusal, because forwardAuth cannot add headers to the
# application's response.
http:
  routers:
    application:
      rule: PathPrefix(`/`)
      service: application

    # forwardAuth waits 30 seconds for a stalled service and answers 500 when the service fails. It
    # therefore asks cellgate through this router, which has a short timeout and turns a failure
    # into a 200.
    check:
      entryPoints: [check]
      rule: PathPrefix(`/`)
      priority: 2000000000 # No other router may answer in cellgate's place.
      middlewares: [fail-open]
      service: cellgate

  middlewares:
    # This middleware removes headers that a client could forge, and that a load balancer would pass
    # on. forwardAuth then writes the true method, host and URI, and the client cannot name a cost.
    own-headers:
      headers:
        customRequestHeaders:
          X-Forwarded-Method: ""
          X-Forwarded-Host: ""
          X-Forwarded-Uri: ""
          X-Cellgate-Cost: ""

    cellgate:
      forwardAuth:
        # To refuse requests while cellgate is down, name cellgate's own address here.
        address: http://127.0.0.1:8001/check
        # This passes on a load balancer's X-Forwarded-For. It is safe only after own-headers.
        trustForwardHeader: true
        maxResponseBodySize: 65536

    fail-open:
      errors:
        status: ["502", "504"]
        statusRewrites: {"502": 200, "504": 200}
        service: noop@internal

  services:
    application:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:3000

    cellgate:
      loadBalancer:
        serversTransport: cellgate
        servers:
          - url: http://127.0.0.1:8080

  serversTransports:
    cellgate:
      forwardingTimeouts:
        dialTimeout: 100ms
        responseHeaderTimeout: 100ms
