# These rules give each customer 1,000 tokens in each calendar month. Use them with nginx-budget.conf:
#
#     cellserver
#     cellgate --rules deploy/cellgate/budget.yaml --store redis://127.0.0.1:6379
#
# The store keeps the budgets when cellgate restarts.
domain: llm

descriptors:
  - key: customer
    rate_limit: {name: tokens, unit: month, requests_per_unit: 1000}
    metadata:
      cellserver: {calendar: month}

check:
  descriptors:
    # /check refuses a request once the budget is overdrawn. /charge charges the cost of each response.
    # Requests without a customer share one budget. Without the default, each address would get a monthly key.
    - entries: [{key: customer, header: X-Customer, default: anonymous}]
      cost: response
