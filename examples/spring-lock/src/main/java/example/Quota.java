package example;

import java.time.Duration;
import java.time.YearMonth;
import java.time.ZoneOffset;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.stereotype.Service;

/** The monthly quota of docs/guides/counters.md#build-a-monthly-quota. */
@Service
class Quota {
  private final Counters counters;
  private final long max;

  Quota(Counters counters, @Value("${quota.max}") long max) {
    this.counters = counters;
    this.max = max;
  }

  /** Call it before the work, and reject the request if it returns false. */
  boolean charge(String customer, long cost) throws Counters.Failure, InterruptedException {
    var key = "quota:" + YearMonth.now(ZoneOffset.UTC) + ":" + customer;
    return counters.charge(key, cost, max, Duration.ofDays(62)).getApplied();
  }
}
