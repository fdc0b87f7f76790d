id: cassandra
instances: 3
role: "@ROLE@"
# Cassandra lets only one new node join at a time.
startOrder: SEQUENTIAL
# Cassandra 5.0 does not start on Java 25, which may be the agent's default.
cmd: |
  for jdk in /usr/lib/jvm/*-17-*; do PATH=$jdk/bin:$PATH; done
  exec java @jvm.options $MEMORY_OPTIONS $JVM_OPTIONS -Dcassandra.config="file://$PWD/cassandra.yaml" -cp 'lib/*' org.apache.cassandra.service.CassandraDaemon
fetch: ["@ARCHIVE@"]
cpus: 1
mem: 1024
constraints: [[hostname, UNIQUE]]
container:
  volumes:
    - { containerPath: data, persistent: { size: 2048 } }
portDefinitions:
  - name: cql
  - name: storage
env:
  # mem must cover the heap, the direct buffers and about 250 MiB more. The heap is touched at the start, so a limit that is too low shows then.
  MEMORY_OPTIONS: -Xms512m -Xmx512m -XX:MaxDirectMemorySize=192m -XX:+AlwaysPreTouch
  # For a small machine. Remove these in production.
  JVM_OPTIONS: -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dcassandra.ring_delay_ms=10000
templates:
  - path: cassandra.yaml
    text: |
      cluster_name: example
      num_tokens: 16
      partitioner: org.apache.cassandra.dht.Murmur3Partitioner
      endpoint_snitch: SimpleSnitch
      commitlog_sync: batch
      commitlog_total_space: 512MiB
      seed_provider:
        - class_name: org.apache.cassandra.locator.SimpleSeedProvider
          parameters:
            - seeds: "{{address cassandra 0}}:{{port cassandra 0 storage}}"
      listen_address: {{MESARCH_HOST_ADDRESS}}
      rpc_address: {{MESARCH_HOST_ADDRESS}}
      storage_port: {{PORT_STORAGE}}
      native_transport_port: {{PORT_CQL}}
      start_native_transport: true
# A node opens this port when it has joined the ring. Joining takes as long as streaming its data, so the check never kills it.
healthChecks:
  - { protocol: TCP, portName: cql, intervalSeconds: 2, maxConsecutiveFailures: 0 }
taskKillGracePeriodSeconds: 120
