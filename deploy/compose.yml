# One server. Other containers use dmq:9092, and programs on this machine localhost:9092.
name: dmq
services:
  dmq:
    image: ${DMQ_IMAGE:-dmq}
    # Nobody logs in. So the port is published only to this machine.
    command: [server, --insecure, --name, dmq, --advertise, "localhost:9092"]
    ports: ["127.0.0.1:9092:9093"]
    volumes: ["data:/var/lib/dmq"]
    read_only: true
    mem_limit: 1g
    restart: unless-stopped
    stop_grace_period: 30s
    healthcheck:
      test: [CMD, dmq, wait, in-sync, --timeout, 2s]
      interval: 10s
      start_period: 1m
volumes:
  data:
