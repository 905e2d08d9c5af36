# A budget of tokens for each customer, for nginx-budget.conf:
#
#     cellgate --rules deploy/cellgate/budget.yaml
domain: llm

descriptors:
  - key: customer
    rate_limit: {name: tokens, unit: month, requests_per_unit: 1000}
    metadata:
      cellserver: {calendar: month}

check:
  descriptors:
    # /check refuses once the budget is overdrawn, and /charge takes each response's cost.
    - entries: [{key: customer, header: X-Customer}]
      cost: response
