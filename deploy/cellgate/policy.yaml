# Limits each client address by the policy "api" of the store, which holds the numbers:
#
#     cellserver deploy/durable.conf --policy-file deploy/policies.conf
#     cellgate --rules deploy/cellgate/policy.yaml --store redis://127.0.0.1:6379
#     curl -i localhost:8080/check
domain: api

descriptors:
  - key: remote_address
    metadata:
      cellserver:
        policy: api
        on_failure: open # only until the store has answered once; the policy's own mode then applies

check:
  descriptors:
    - entries: [{key: remote_address, from: address}]
