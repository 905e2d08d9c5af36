import java.util.List;
import java.util.Scanner;

/** Makes the calls that the lines of standard input ask for: see ../README.md. */
final class Calls {
    private Calls() {}

    static void make(Library client) {
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
            String[] words = lines.nextLine().split(" ");
            int maxBurst = Integer.parseInt(words[2]);
            int calls = Integer.parseInt(words[3]);
            try {
                List<?> replies = switch (words[0]) {
                    case "pipeline" -> client.pipeline(words[1], maxBurst, calls);
                    case "transaction" -> client.transaction(words[1], maxBurst, calls);
                    default -> List.of(client.throttle(words[1], maxBurst));
                };
                System.out.println(replies.stream().filter(reply -> ((List<?>) reply).get(0).equals(0L)).count());
            } catch (Exception e) {
                System.out.println("0 " + e);
            }
        }
    }
}
