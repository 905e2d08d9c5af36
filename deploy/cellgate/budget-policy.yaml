# Like budget.yaml, but the budget is the policy "tokens" of the store. So a plan, an override or a
# block that support gives a customer applies to the next request:
#
#     cellserver deploy/durable.conf --policy-file deploy/policies.conf
#     cellgate --rules deploy/cellgate/budget-policy.yaml --store redis://127.0.0.1:6379
#     redis-cli CL.ASSIGN acme LIMIT tokens month 1000/month EX 86400
domain: llm

descriptors:
  - key: customer
    metadata:
      cellserver:
        policy: tokens
        on_failure: open # only until the store has answered once; the policy's own mode then applies

check:
  descriptors:
    - entries: [{key: customer, header: X-Customer}]
      cost: response
