# These rules limit each client address by the policy "web". The store's policy file has the numbers:
#
#     cellserver --policy-file deploy/policies.conf
#     cellgate --rules deploy/cellgate/policy.yaml --store redis://127.0.0.1:6379
#     curl -i localhost:8080/check
domain: api

descriptors:
  - key: remote_address
    # This fallback applies if the store is down and has never answered. Once it has answered, the
    # limits and failure modes in the policy file apply instead.
    rate_limit: {rule: 100/1m burst 20}
    metadata:
      cellserver:
        # Give addresses no limit of over an hour. A full store keeps such keys, and then refuses new ones.
        policy: web

check:
  descriptors:
    - entries: [{key: remote_address, from: address}]
