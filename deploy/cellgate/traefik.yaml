# Traefik on port 8000 asks cellgate on port 8080 about each request for an application on port 3000:
#
#     traefik --configFile deploy/cellgate/traefik.yaml
#
# This is the static configuration; traefik-routes.yaml has the rest.
global:
  checkNewVersion: false
  sendAnonymousUsage: false

entryPoints:
  web:
    address: 127.0.0.1:8000
    # Set this on each of your own entry points. It keeps routers that name none off "check".
    asDefault: true
    forwardedHeaders:
      # Traefik drops the X-Forwarded headers of all peers that are not in this list. Behind a load
      # balancer, name its addresses here and in cellgate's --trusted-proxies.
      trustedIPs: []
    http:
      # These run for every router of this entry point, before the router's own middlewares.
      middlewares: [own-headers@file, cellgate@file]
      # Keep this limit. Headers that are too large for cellgate could break the connection to it,
      # and the request would then pass unchecked.
      maxHeaderBytes: 32768

  # Only Traefik itself calls this entry point. Keep it on loopback.
  check:
    address: 127.0.0.1:8001
    forwardedHeaders:
      trustedIPs: [127.0.0.1]
      notAppendXForwardedFor: true # Otherwise cellgate could take this hop for the client.

providers:
  file:
    filename: deploy/cellgate/traefik-routes.yaml
