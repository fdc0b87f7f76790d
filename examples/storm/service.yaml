id: storm
apps:
  - id: zookeeper
    instances: 3
    cmd: |
      echo "$MESARCH_INSTANCE_INDEX" >data/myid
      exec bin/storm zookeeper conf/zoo.cfg
    fetch: &archive ["@ARCHIVE@"]
    cpus: 0.1
    mem: 384
    constraints: [[hostname, UNIQUE]]
    role: "@ROLE@"
    # A server with an empty volume gets a snapshot from the leader.
    refillsVolumes: true
    container:
      volumes:
        - { containerPath: data, persistent: { size: 512 } }
    portDefinitions: [{ name: client }, { name: quorum }, { name: election }]
    env: &small
      # For a small machine. In production, raise the heap with mem and remove the rest.
      STORM_OPTS: -Xmx192m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
    templates:
      - path: conf/zoo.cfg
        text: |
          dataDir=data
          clientPortAddress={{MESARCH_HOST_ADDRESS}}
          clientPort={{PORT_CLIENT}}
          tickTime=3000
          initLimit=20
          syncLimit=10
          autopurge.purgeInterval=1
          admin.enableServer=false
          server.0={{address zookeeper 0}}:{{port zookeeper 0 quorum}}:{{port zookeeper 0 election}}
          server.1={{address zookeeper 1}}:{{port zookeeper 1 quorum}}:{{port zookeeper 1 election}}
          server.2={{address zookeeper 2}}:{{port zookeeper 2 quorum}}:{{port zookeeper 2 election}}
    # A server is ready when it is part of a quorum. The check never kills it, because the others may be down.
    healthChecks:
      - protocol: COMMAND
        command:
          value: bash -c 'exec 3<>/dev/tcp/$MESARCH_HOST_ADDRESS/$PORT_CLIENT && printf srvr >&3 && grep -q ^Mode <&3'
        intervalSeconds: 3
        maxConsecutiveFailures: 0
    taskKillGracePeriodSeconds: 30

  - id: nimbus
    dependencies: [zookeeper]
    cmd: exec bin/storm nimbus
    fetch: *archive
    cpus: 0.2
    mem: 512
    role: "@ROLE@"
    # The volume holds the jars and configurations of the topologies.
    container:
      volumes:
        - { containerPath: data, persistent: { size: 1024 } }
    portDefinitions: [{ name: thrift }]
    env: *small
    templates:
      - &storm-yaml
        path: conf/storm.yaml
        text: |
          # Storm appends storm.zookeeper.port to each server. The ports differ, so the first entry lists all but the last one.
          storm.zookeeper.servers:
            - "{{address zookeeper 0}}:{{port zookeeper 0 client}},{{address zookeeper 1}}:{{port zookeeper 1 client}},{{address zookeeper 2}}"
          storm.zookeeper.port: {{port zookeeper 2 client}}
          storm.zookeeper.session.timeout: 60000
          storm.local.hostname: "{{MESARCH_HOST_ADDRESS}}"
          storm.local.dir: data
          nimbus.seeds: ["{{address nimbus 0}}"]
          nimbus.thrift.port: {{port nimbus 0 thrift}}
          # For a small machine. In production, remove the rest.
          worker.heap.memory.mb: 256
          worker.childopts: -Xmx%HEAP-MEM%m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
          topology.worker.logwriter.childopts: -Xmx32m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
          topology.bolt.wait.progressive.level2.count: 1
          topology.bolt.wait.progressive.level3.sleep.millis: 50
          topology.batch.flush.interval.millis: 100
          nimbus.task.launch.secs: 600
          nimbus.task.timeout.secs: 120
          nimbus.supervisor.timeout.secs: 120
          supervisor.worker.start.timeout.secs: 600
          supervisor.worker.timeout.secs: 120
          topology.worker.timeout.secs: 120
    healthChecks:
      - &thrift { protocol: TCP, portName: thrift, intervalSeconds: 5, gracePeriodSeconds: 900, maxConsecutiveFailures: 12 }
    taskKillGracePeriodSeconds: 30

  - id: supervisor
    instances: 2
    dependencies: [nimbus]
    cmd: |
      printf 'supervisor.thrift.port: %s\nsupervisor.slots.ports: [%s]\n' "$PORT_THRIFT" "$PORT_SLOT" >>conf/storm.yaml
      exec bin/storm supervisor
    fetch: *archive
    cpus: 0.5
    # Workers run inside this task: 384 for the daemon, and 640 for each slot's worker and log writer.
    mem: 1024
    constraints: [[hostname, UNIQUE]]
    portDefinitions: [{ name: thrift }, { name: slot }]
    env: *small
    templates: [*storm-yaml]
    healthChecks: [*thrift]
    upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 }
    taskKillGracePeriodSeconds: 30

  # A place with the cluster's configuration, in which `mesarch service exec` runs Storm's commands.
  - id: client
    dependencies: [supervisor]
    cmd: exec sleep infinity
    fetch: *archive
    cpus: 0.1
    mem: 384
    portDefinitions: []
    env: *small
    templates: [*storm-yaml]
    upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 }
