package example;

import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/**
 * Runs concurrent tasks, which each write a report under a lock: {@code TASKS=8 mvn -q
 * spring-boot:run}. With {@code CUSTOMER=acme}, they use up that customer's quota instead.
 */
@SpringBootApplication
public class Application {
  /** Ends when the tasks are done. */
  public static void main(String[] args) {
    SpringApplication.run(Application.class, args).close();
  }

  /** The whole application shares this client, and Spring closes it. */
  @Bean
  Counters counters(@Value("${atomic.url}") String url) {
    return new Counters(url);
  }

  @Bean
  ApplicationRunner tasks(
      Report report,
      Quota quota,
      @Value("${tasks}") int count,
      @Value("${customer}") String customer) {
    Callable<Void> task =
        () -> {
          if (customer.isEmpty()) {
            report.write();
          } else {
            useUp(quota, customer);
          }
          return null;
        };
    return _ -> {
      try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
        for (var result : threads.invokeAll(Collections.nCopies(count, task))) {
          result.get();
        }
      }
    };
  }

  private static void useUp(Quota quota, String customer) throws Exception {
    long admitted = 0;
    while (quota.charge(customer, 1)) {
      admitted++;
    }
    IO.println("admitted " + admitted);
  }
}
