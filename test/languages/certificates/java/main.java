// Increments a key over TLS. See ../stock-clients.ts for the arguments.
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.SslOptions;
import java.io.File;
import java.nio.file.Files;

class Main {
  public static void main(String[] args) throws Exception {
    var hosts = Files.writeString(new File(args[2] + ".hosts").toPath(), "127.0.0.1 " + args[1]);
    System.setProperty("jdk.net.hosts.file", hosts.toString());
    var resources =
        io.lettuce.core.resource.ClientResources.builder()
            .addressResolverGroup(io.netty.resolver.DefaultAddressResolverGroup.INSTANCE)
            .build();
    var url = "rediss://default:%s@%s:%s".formatted(args[3], args[1], args[0]);
    try (var client = RedisClient.create(resources, url)) {
      var ssl = SslOptions.builder().jdkSslProvider().trustManager(new File(args[2])).build();
      client.setOptions(ClientOptions.builder().sslOptions(ssl).build());
      System.out.println(client.connect().sync().incr("n"));
    } finally {
      resources.shutdown();
    }
  }
}
