# These rules work like budget.yaml, but take the budget from the policy "tokens" in the store. If you
# give a customer a plan, an override or a block there, it applies to the customer's next request:
#
#     cellserver --policy-file deploy/policies.conf
#     cellgate --rules deploy/cellgate/budget-policy.yaml --store redis://127.0.0.1:6379
#     redis-cli CL.ASSIGN acme LIMIT tokens month 1000/month EX 86400
domain: llm

descriptors:
  - key: customer
    metadata:
      cellserver:
        policy: tokens
        # Requests pass if the store is down and has never answered. Once it has answered, the
        # failure modes in the policy file apply instead.
        on_failure: open

check:
  descriptors:
    - entries: [{key: customer, header: X-Customer}]
      cost: response
