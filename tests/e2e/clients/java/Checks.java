// Checks of Java's Redis clients. tests/support/clients/typed_clients.ts describes input and output.
import module java.base;

abstract class Checks {
  static final String HOST = "127.0.0.1";
  static final String UNLOCK =
      "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0";
  static final int CONTENDERS = 3;
  static final int LOCK_ROUNDS = 10;
  /** Each writer has its own connection, so that some are on other workers than the reader. */
  static final int WRITERS = 3;
  static final int CACHE_ROUNDS = 200;

  record Target(boolean isResp3, int port, int firstNode, int secondNode) {}

  abstract void replies();

  abstract void search();

  /** Takes and releases a lock repeatedly, while other threads do the same. */
  abstract void lock(String token) throws InterruptedException;

  abstract void cache();

  abstract void write(String key);

  static void main(String[] args) {
    var target = new Target(args[1].equals("3"), Integer.parseInt(args[2]),
        Integer.parseInt(args[3]), Integer.parseInt(args[4]));
    Checks checks = args[0].equals("Jedis") ? new JedisChecks(target) : new LettuceChecks(target);
    for (String line; (line = IO.readln()) != null;) {
      try {
        checks.run(line.split(" "));
        IO.println("ok");
      } catch (Exception failure) {
        failure.printStackTrace();
        IO.println(failure.toString().replace('\n', ' '));
      }
    }
    // The libraries' threads would keep the process alive.
    System.exit(0);
  }

  private void run(String[] words) throws Exception {
    switch (words[0]) {
      case "replies" -> replies();
      case "search" -> search();
      case "lock" -> contend();
      case "cache" -> cache();
      case "write" -> write(words[1]);
      default -> throw new IllegalArgumentException(words[0]);
    }
  }

  private void contend() throws Exception {
    Callable<Void> contender = () -> {
      lock(Thread.currentThread().getName());
      return null;
    };
    try (var threads = Executors.newFixedThreadPool(CONTENDERS)) {
      for (var result : threads.invokeAll(Collections.nCopies(CONTENDERS, contender))) result.get();
    }
  }

  /** Compares the printed forms of two values. */
  static void expect(Object actual, Object expected) {
    if (!String.valueOf(actual).equals(String.valueOf(expected))) {
      throw new IllegalStateException(actual + ", not " + expected);
    }
  }
}
