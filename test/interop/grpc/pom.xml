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
      <version>2.0.0</version>
      <!-- Only gRPC-Web needs it. -->
      <exclusions><exclusion><groupId>org.apache.pekko</groupId><artifactId>pekko-http-cors_2.13</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
