package example;

import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/**
 * Runs concurrent tasks, which each write a report under a lock: {@code TASKS=8 mvn -q
 * spring-boot:run}. With {@code CUSTOMER=acme}, they use up that customer's quota instead.
 */
@SpringBootApplication
public class Application {
  /** The whole application shares this client, and Spring closes it. */
  @Bean
  Counters counters(@Value("${atomic.url}") String url) {
    return new Counters(url);
  }

  /** Ends when the tasks are done. */
  public static void main(String[] args) throws Exception {
    try (var context = SpringApplication.run(Application.class, args);
        var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      var settings = context.getEnvironment();
      var customer = settings.getProperty("customer");
      Callable<Void> task =
          () -> {
            if (customer == null) {
              context.getBean(Report.class).write();
            } else {
              useUp(context.getBean(Quota.class), customer);
            }
            return null;
          };
      var tasks = Collections.nCopies(settings.getProperty("tasks", Integer.class, 1), task);
      for (var result : threads.invokeAll(tasks)) {
        result.get();
      }
    }
  }

  private static void useUp(Quota quota, String customer) throws Exception {
    long admitted = 0;
    while (quota.charge(customer, 1)) {
      admitted++;
    }
    IO.println("admitted " + admitted);
  }
}
