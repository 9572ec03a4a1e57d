"""ResNet-18 behind LitServe, whose clients use `requests`."""
import litserve
import requests

import images
from command_line import HOST, main


class Classifier(litserve.LitAPI):
    def setup(self, device):
        images.network()

    def predict(self, form):
        return images.predict(form["image"].file)


def serve(port):
    litserve.LitServer(Classifier(), accelerator="cpu").run(host=HOST, port=port, generate_client_file=False)


def ask(url):
    for path in images.pictures():
        yield requests.post(f"{url}/predict", files={"image": path.read_bytes()}).json()


if __name__ == "__main__":
    main(serve, ask)
