// Posts a body in four ways with Java's default HttpClient, and prints a line for each response.
import module java.net.http;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;

void main(String[] args) throws Exception {
  var client = HttpClient.newHttpClient();
  var body = args[1].getBytes();
  var sized = HttpRequest.newBuilder(URI.create(args[0])).POST(BodyPublishers.ofByteArray(body));
  var chunked = sized.copy().POST(BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(body)));
  var expecting = sized.copy().expectContinue(true);
  var refused = expecting.copy().header("origin", "https://page.example");
  for (var request : List.of(sized, chunked, expecting, refused)) {
    var response = client.send(request.build(), BodyHandlers.ofString());
    var cache = response.headers().firstValue("cache-status").orElse("").replaceAll("; key=.*", "");
    var isWhole = response.body().contains("[DONE]");
    IO.println(response.version() + " " + response.statusCode() + " " + cache + " " + isWhole);
  }
}
