id: hadoop
apps:
  - id: namenode
    cmd: |
      set -e
      if [ ! -d data/name ]; then
        bin/hadoop namenode -D "dfs.namenode.name.dir=file://$PWD/data/new" -format -force
        mv data/new data/name
      fi
      exec bin/hadoop namenode
    fetch: &archive ["@ARCHIVE@"]
    cpus: 0.2
    mem: 512
    role: "@ROLE@"
    container:
      volumes:
        - { containerPath: data, persistent: { size: 256 } }
    portDefinitions: [{ name: rpc }, { name: http }]
    env: &small
      # For a small machine. In production, raise the heap with mem and remove the rest.
      HADOOP_OPTS: -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1
    templates:
      - &core-site
        path: conf/core-site.xml
        text: |
          <configuration>
            <property name="fs.defaultFS" value="hdfs://{{address namenode 0}}:{{port namenode 0 rpc}}"/>
            <property name="hadoop.tmp.dir" value="${user.dir}/tmp"/>
          </configuration>
      - &hdfs-site
        path: conf/hdfs-site.xml
        text: |
          <configuration>
            <property name="dfs.replication" value="2"/>
            <property name="dfs.namenode.name.dir" value="file://${user.dir}/data/name"/>
            <property name="dfs.namenode.http-address" value="{{address namenode 0}}:{{port namenode 0 http}}"/>
            <!-- Data nodes are known by the addresses that they report, which need no reverse lookup. -->
            <property name="dfs.namenode.datanode.registration.ip-hostname-check" value="false"/>
            <property name="dfs.client.use.datanode.hostname" value="true"/>
          </configuration>
    healthChecks:
      - &active { path: /isActive, portName: http, intervalSeconds: 3, gracePeriodSeconds: 900, maxConsecutiveFailures: 20 }
    taskKillGracePeriodSeconds: 60

  - id: datanode
    instances: 2
    dependencies: [namenode]
    cmd: exec bin/hadoop datanode
    fetch: *archive
    cpus: 0.1
    mem: 512
    constraints: [[hostname, UNIQUE]]
    role: "@ROLE@"
    # The name node copies the blocks of a lost data node from their other replicas.
    refillsVolumes: true
    container:
      volumes:
        - { containerPath: data, persistent: { size: 2048 } }
    portDefinitions: [{ name: data }, { name: ipc }, { name: http }, { name: proxy }]
    env: *small
    templates:
      - *core-site
      - path: conf/hdfs-site.xml
        text: |
          <configuration>
            <property name="dfs.datanode.data.dir" value="file://${user.dir}/data/blocks"/>
            <property name="dfs.datanode.hostname" value="{{MESARCH_HOST_ADDRESS}}"/>
            <property name="dfs.datanode.use.datanode.hostname" value="true"/>
            <property name="dfs.datanode.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_DATA}}"/>
            <property name="dfs.datanode.ipc.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_IPC}}"/>
            <property name="dfs.datanode.http.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_HTTP}}"/>
            <property name="dfs.datanode.http.internal-proxy.port" value="{{PORT_PROXY}}"/>
          </configuration>
    healthChecks:
      - { <<: *active, path: "/jmx?qry=java.lang:type=Memory" }
      # A rolling restart continues only when the node has registered. This check never kills it, because the name node may be down.
      - protocol: COMMAND
        command:
          value: curl -fs --noproxy '*' "http://$MESARCH_HOST_ADDRESS:$PORT_HTTP/jmx?qry=Hadoop:service=DataNode,name=DataNodeInfo" | grep -q RUNNING
        intervalSeconds: 3
        maxConsecutiveFailures: 0
    taskKillGracePeriodSeconds: 60

  - id: resourcemanager
    cmd: exec bin/hadoop resourcemanager
    fetch: *archive
    cpus: 0.2
    mem: 512
    role: "@ROLE@"
    # The volume holds the applications, which continue after a restart.
    container:
      volumes:
        - { containerPath: data, persistent: { size: 256 } }
    portDefinitions: [{ name: rpc }, { name: scheduler }, { name: tracker }, { name: admin }, { name: http }]
    env: *small
    templates:
      - &yarn-site
        path: conf/yarn-site.xml
        text: |
          <configuration>
            <property name="rm" value="{{address resourcemanager 0}}"/>
            <property name="yarn.resourcemanager.address" value="${rm}:{{port resourcemanager 0 rpc}}"/>
            <property name="yarn.resourcemanager.scheduler.address" value="${rm}:{{port resourcemanager 0 scheduler}}"/>
            <property name="yarn.resourcemanager.resource-tracker.address" value="${rm}:{{port resourcemanager 0 tracker}}"/>
            <property name="yarn.resourcemanager.admin.address" value="${rm}:{{port resourcemanager 0 admin}}"/>
            <property name="yarn.resourcemanager.webapp.address" value="${rm}:{{port resourcemanager 0 http}}"/>
            <property name="yarn.resourcemanager.connect.retry-interval.ms" value="2000"/>
            <property name="yarn.resourcemanager.recovery.enabled" value="true"/>
            <property name="yarn.resourcemanager.fs.state-store.uri" value="file://${user.dir}/data/applications"/>
            <property name="yarn.scheduler.minimum-allocation-mb" value="256"/>
          </configuration>
    healthChecks: [*active]
    taskKillGracePeriodSeconds: 60

  - id: nodemanager
    instances: 2
    dependencies: [namenode, resourcemanager]
    cmd: exec bin/hadoop nodemanager
    fetch: *archive
    cpus: 0.4
    # YARN's containers run inside this task: 512 for the daemon, and yarn.nodemanager.resource.memory-mb for them.
    mem: 1536
    constraints: [[hostname, UNIQUE]]
    portDefinitions: [{ name: rpc }, { name: localizer }, { name: shuffle }, { name: http }]
    env: *small
    templates:
      - *core-site
      - *hdfs-site
      - path: conf/yarn-site.xml
        text: |
          <configuration>
            <property name="yarn.resourcemanager.resource-tracker.address" value="{{address resourcemanager 0}}:{{port resourcemanager 0 tracker}}"/>
            <property name="yarn.resourcemanager.connect.retry-interval.ms" value="2000"/>
            <property name="yarn.nodemanager.hostname" value="{{MESARCH_HOST_ADDRESS}}"/>
            <property name="yarn.nodemanager.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_RPC}}"/>
            <property name="yarn.nodemanager.localizer.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_LOCALIZER}}"/>
            <property name="yarn.nodemanager.webapp.address" value="{{MESARCH_HOST_ADDRESS}}:{{PORT_HTTP}}"/>
            <property name="yarn.nodemanager.aux-services" value="mapreduce_shuffle"/>
            <!-- The defaults of MapReduce are read after this file. -->
            <property name="mapreduce.shuffle.port" value="{{PORT_SHUFFLE}}" final="true"/>
            <property name="yarn.nodemanager.log-dirs" value="${user.dir}/logs"/>
            <property name="yarn.nodemanager.resource.memory-mb" value="1024"/>
            <property name="yarn.nodemanager.vmem-check-enabled" value="false"/>
            <property name="yarn.nodemanager.disk-health-checker.max-disk-utilization-per-disk-percentage" value="99"/>
          </configuration>
    healthChecks:
      - { <<: *active, path: /ws/v1/node/info }
    upgradeStrategy: { minimumHealthCapacity: 0.5, maximumOverCapacity: 0 }
    taskKillGracePeriodSeconds: 60

  # A place with the cluster's configuration, in which `mesarch service exec` runs Hadoop's commands.
  - id: client
    dependencies: [datanode, nodemanager]
    cmd: exec sleep infinity
    fetch: *archive
    cpus: 0.1
    mem: 512
    portDefinitions: []
    env: *small
    templates: [*core-site, *hdfs-site, *yarn-site]
    upgradeStrategy: { minimumHealthCapacity: 0, maximumOverCapacity: 0 }
