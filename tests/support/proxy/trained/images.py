"""ResNet-18, and generated pictures for it."""
from functools import cache
from pathlib import Path

from PIL import Image


def pictures():
    for zoom in range(1, 7):
        path = Path(f"{zoom}.png").resolve()
        Image.effect_mandelbrot((512, 512), (-2 / zoom, -1, 1 / zoom, 1), 50).save(path)
        yield path


@cache
def network():
    # Clients need not wait for PyTorch.
    import timm

    model = timm.create_model("resnet18.a1_in1k", pretrained=True).eval().requires_grad_(False)
    return model, timm.data.create_transform(**timm.data.resolve_model_data_config(model))


def predict(file):
    model, prepare = network()
    scores = model(prepare(Image.open(file).convert("RGB"))[None]).softmax(-1)
    return {"class": int(scores.argmax()), "score": float(scores.max())}
