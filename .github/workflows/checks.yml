# Runs .ci/run on a machine that has all backends. The gate and the nightly run both call it.
name: Checks

on:
  workflow_call:
    inputs:
      name:
        type: string
        required: true
      arguments:
        type: string
        default: ""
      node:
        type: string
        default: "20"

jobs:
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: 70
    # Debian 12 has the versions of the backends that the manual names. The tests start private servers as well, so
    # the programs must be in this container. The NAT test creates network namespaces, which needs --privileged, and
    # --init reaps the processes that tests kill.
    container:
      image: node:${{ inputs.node }}-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          # The tests build earlier releases from the history.
          fetch-depth: 0

      # Minestom needs 25. The last version is the default, on which the client is tested.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: |
            25
            17

      # .ci/run installs MySQL and the Node.js of Windows with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none

      - name: Install the backends
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -q
          apt-get install -yq --no-install-recommends postgresql mariadb-server redis-server nats-server
          echo /usr/lib/postgresql/15/bin >> "$GITHUB_PATH"

      - name: Start the backends at the addresses that the tests expect
        run: |
          sed -i 's/scram-sha-256$/trust/' /etc/postgresql/15/main/pg_hba.conf
          service postgresql restart
          service mariadb start
          mariadb -e "ALTER USER root@localhost IDENTIFIED BY ''"
          redis-server --daemonize yes --bind 127.0.0.1 --save '' --dir /var/lib/redis
          start-stop-daemon --start --background --exec /usr/sbin/nats-server -- -a 127.0.0.1 -js -sd /var/lib/nats-server
          timeout 60 bash -c 'for port in 5432 3306 6379 4222; do
            until (: < "/dev/tcp/127.0.0.1/$port") 2> /dev/null; do sleep 1; done
          done'

      # Unlike the limit of the job, that of a step lets the evidence be uploaded.
      - name: Run the checks
        timeout-minutes: 55
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run ${{ inputs.arguments }}

      # Data directories hold sockets and names that an artifact may not have, so they go into an archive.
      - name: Pack the output and the histories of failed steps
        if: failure()
        run: cd /tmp && tar --ignore-failed-read -czf "$GITHUB_WORKSPACE/failures.tgz" silo-mesh-ci.* silo-mesh-test-*

      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures-${{ inputs.name }}
          path: failures.tgz
