# These rules work like budget.yaml, but take the budget from the policy "tokens" in the store. If you
# give a customer a plan, an override or a block there, it applies to the customer's next request:
#
#     cellserver --policy-file deploy/policies.conf
#     cellgate --rules deploy/cellgate/budget-policy.yaml --store redis://127.0.0.1:6379
#     redis-cli CL.ASSIGN acme LIMIT tokens month 1000/month EX 86400
domain: llm

descriptors:
  - key: customer
    # This fallback applies if the store is down and has never answered. Once it has answered, the
    # limits and failure modes in the policy file apply instead.
    rate_limit: {rule: 1000000/month}
    metadata:
      cellserver: {policy: tokens}

check:
  descriptors:
    # Requests without a customer share one budget. Without the default, each address would get a monthly key.
    - entries: [{key: customer, header: X-Customer, default: anonymous}]
      cost: response
