# Three servers. Other containers use dmq1:9092, and programs on this machine localhost:19092.
# DMQ_CLUSTER_KEY=$(openssl rand -hex 32) goes into a file .env beside this one.
name: dmq
x-server: &server
  image: ${DMQ_IMAGE:-dmq}
  environment:
    DMQ_VOTERS: dmq1,dmq2,dmq3
    DMQ_BOOTSTRAP: dmq1:9091,dmq2:9091,dmq3:9091
    DMQ_CLUSTER_KEY: ${DMQ_CLUSTER_KEY:?make one with openssl rand -hex 32}
    # Nobody logs in. So the ports are published only to this machine.
    DMQ_INSECURE: "true"
  read_only: true
  mem_limit: 1g
  restart: unless-stopped
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, dmq, wait, in-sync, --timeout, 2s]
    interval: 10s
    start_period: 1m
services:
  dmq1:
    <<: *server
    command: [server, --name, dmq1, --advertise, "localhost:19092"]
    ports: ["127.0.0.1:19092:9093"]
    volumes: ["dmq1:/var/lib/dmq"]
  dmq2:
    <<: *server
    command: [server, --name, dmq2, --advertise, "localhost:19093"]
    ports: ["127.0.0.1:19093:9093"]
    volumes: ["dmq2:/var/lib/dmq"]
  dmq3:
    <<: *server
    command: [server, --name, dmq3, --advertise, "localhost:19094"]
    ports: ["127.0.0.1:19094:9093"]
    volumes: ["dmq3:/var/lib/dmq"]
volumes:
  dmq1:
  dmq2:
  dmq3:
