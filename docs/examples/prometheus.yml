# prometheus.yml
scrape_configs:
  - job_name: pipit
    static_configs:
      - targets: ["127.0.0.1:8222"]
rule_files: [pipit-alerts.yml]
