global:
  scrape_interval: 5s
  evaluation_interval: 15s
rule_files: [/etc/prometheus/alerts.yml]
scrape_configs:
  - job_name: quorate
    static_configs:
      - targets: ["quorate-1:9180", "quorate-2:9180", "quorate-3:9180"]
