# The limits of envoyproxy/ratelimit. See docs/guides/rates.md.
domain: web
descriptors:
  - key: remote_address
    rate_limit: { unit: day, requests_per_unit: 5 }
  - key: api_key
    rate_limit: { unit: day, requests_per_unit: 1000 }
