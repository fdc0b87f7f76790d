<!-- The libraries of PekkoServer.java, which scripts/install/interop-grpc.sh fetches. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>mesarch</groupId>
  <artifactId>interop-grpc</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.apache.pekko</groupId>
      <artifactId>pekko-grpc-runtime_2.13</artifactId>
      <version>1.1.1</version>
    </dependency>
  </dependencies>
</project>
