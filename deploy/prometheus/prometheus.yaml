# Prometheus configuration for Lightsout; see docs/how-to/monitoring.md.
rule_files: [rules.yaml]
scrape_configs:
  - job_name: lightsout
    scrape_interval: 30s
    scheme: https
    authorization: { credentials_file: lightsout.token } # a token with the viewer role
    tls_config: { ca_file: lightsout.crt } # only for Lightsout's self-signed certificate
    static_configs:
      - targets: ["10.0.10.2:7480"] # list every instance, not a load balancer
