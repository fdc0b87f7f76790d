<!-- Clients made for Apache Mesos in Java; scripts/interop brings them (scripts/install/interop-clients.sh). -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>mesarch</groupId>
  <artifactId>existing-clients</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>com.mesosphere.mesos.rx.java</groupId>
      <artifactId>mesos-rxjava-protobuf-client</artifactId>
      <version>0.2.0</version>
    </dependency>
  </dependencies>
</project>
