# Scrapes peers that were started with --metrics 0.0.0.0:9400.
# deploy/grafana-dashboard.json plots their metrics.
scrape_configs:
  - job_name: murmuration
    scrape_interval: 5s
    authorization:
      # A copy of the peers' ~/.config/murmuration/metrics.token, which only Prometheus may read.
      credentials_file: murmuration.token
    static_configs:
      - targets: [node0:9400, node1:9400]
