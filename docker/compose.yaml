# Three agencies that know each other by name. `docker/smoke.sh` makes their directories and shows how they are used.
x-agency: &agency
  image: ${PLEDGER_IMAGE:-pledger}
  hostname: agency  # a node takes a new name for a sign that its database was copied
  environment:
    PLEDGER_PASSPHRASE_FILE: /run/pledger/passphrase
    PGPASSFILE: /run/pledger/pgpass
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  district:
    <<: *agency
    ports: ["127.0.0.1:${DISTRICT_PORT:-8701}:8700"]
    volumes: ["${PLEDGER_AGENCIES:-./agencies}/district:/var/lib/pledger", "${PLEDGER_AGENCIES:-./agencies}/secret:/run/pledger:ro"]
  sport:
    <<: *agency
    ports: ["127.0.0.1:${SPORT_PORT:-8702}:8700"]
    volumes: ["${PLEDGER_AGENCIES:-./agencies}/sport:/var/lib/pledger", "${PLEDGER_AGENCIES:-./agencies}/secret:/run/pledger:ro"]
  centre:
    <<: *agency
    ports: ["127.0.0.1:${CENTRE_PORT:-8703}:8700"]
    volumes: ["${PLEDGER_AGENCIES:-./agencies}/centre:/var/lib/pledger", "${PLEDGER_AGENCIES:-./agencies}/secret:/run/pledger:ro"]

  # docker compose --profile server up: PostgreSQL for the databases of an agency that has moved there (README).
  database:
    image: ${POSTGRES_IMAGE:-postgres:16}
    profiles: [server]
    restart: unless-stopped
    environment:
      POSTGRES_USER: pledger
      POSTGRES_DB: log
      POSTGRES_PASSWORD_FILE: /run/pledger/postgres
    volumes: ["database:/var/lib/postgresql/data", "${PLEDGER_AGENCIES:-./agencies}/secret:/run/pledger:ro"]

  # docker compose --profile watch up: Prometheus on port 9090, its dashboard on port 3000.
  prometheus:
    image: prom/prometheus:v2.53.0
    profiles: [watch]
    restart: unless-stopped
    command: ["--config.file=/etc/prometheus/prometheus.yaml", "--storage.tsdb.path=/prometheus"]
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]
    volumes: ["./prometheus:/etc/prometheus:ro", "prometheus:/prometheus"]
  grafana:
    image: grafana/grafana:11.1.0
    profiles: [watch]
    restart: unless-stopped
    environment: {GF_AUTH_ANONYMOUS_ENABLED: "true", GF_ANALYTICS_REPORTING_ENABLED: "false", GF_ANALYTICS_CHECK_FOR_UPDATES: "false"}
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./grafana/datasources.yaml:/etc/grafana/provisioning/datasources/pledger.yaml:ro
      - ./grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/pledger.yaml:ro
      - ./grafana/pledger.json:/var/lib/grafana/dashboards/pledger.json:ro

volumes:
  database:
  prometheus:
