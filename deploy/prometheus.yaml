# Scrapes peers that were started with --metrics 0.0.0.0:9400, which anyone who can reach that port can read.
# deploy/grafana-dashboard.json plots their metrics.
scrape_configs:
  - job_name: murmuration
    scrape_interval: 5s
    static_configs:
      - targets: [node0:9400, node1:9400]
