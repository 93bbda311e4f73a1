# Scrapes peers that were started with --metrics 9400. deploy/grafana-dashboard.json plots their metrics.
scrape_configs:
  - job_name: murmuration
    scrape_interval: 5s
    static_configs:
      - targets: [node0:9400, node1:9400]
