# Loads the recipes of docs/inference.md and of its example, by name.
import pathlib
import re
import runpy

PAGE = pathlib.Path(__file__).parents[3] / "docs" / "inference.md"
EXAMPLE = PAGE.parents[1] / "examples" / "predictions.py"


def load():
    recipes = {"cached": runpy.run_path(str(EXAMPLE))["cached"]}
    for block in re.findall(r"^```python\n(.*?)^```$", PAGE.read_text("utf-8"), re.M | re.S):
        exec(compile(block, str(PAGE), "exec"), recipes)
    return recipes
