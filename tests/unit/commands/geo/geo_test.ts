// Geo commands: Redis's encoding and precision, and searches against a brute-force scan.
import assert from "node:assert/strict";
import { cellAt, positionOf, scoreOf, STEPS_MAX } from "../../../../src/commands/geo/geohash.ts";
import { distanceBetween, SearchArea } from "../../../../src/commands/geo/search_area.ts";
import { replyDistance } from "../../../../src/commands/geo/geo_arguments.ts";
import type { ReplyWriter } from "../../../../src/protocol/reply_writer.ts";
import { EffectLines } from "../../../support/engine/effect_lines.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { ParkingClient } from "../../../support/engine/parking_client.ts";

const CASES: readonly (readonly [line: string, reply: string])[] = [
  ["GEOADD s 13.361389 38.115556 Palermo 15.087269 37.502669 Catania", "2"],
  ["GEOADD s NX 1 1 Palermo", "0"],
  ["GEOADD s XX CH 1 1 nobody 15.087269 37.502669 Catania", "0"],
  ["ZSCORE s Palermo", "3479099956230698"],
  ["GEOPOS s Palermo nobody", "13.361389338970184 38.1155563954963 nil"],
  ["GEOHASH s Palermo Catania nobody", "sqc8b49rny0 sqdtr74hyu0 nil"],
  ["GEODIST s Palermo Catania", "166274.1516"],
  ["GEODIST s Palermo Catania mi", "103.3182"],
  ["GEODIST s Palermo nobody", "nil"],
  ["GEODIST s Palermo Catania yards", "-ERR unsupported unit provided. please use M, KM, FT, MI"],
  ["GEORADIUS s 15 37 200 km WITHDIST", "Palermo 190.4424 Catania 56.4413"],
  ["GEORADIUS s 15 37 200 km WITHHASH COUNT 1", "Catania 3479447370796909"],
  ["GEORADIUS s 15 37 200 km STORE d", "2"],
  ["GEORADIUSBYMEMBER s Catania 200 km DESC STOREDIST d", "2"],
  ["ZRANGE d 0 -1", "Catania Palermo"],
  ["GEORADIUS_RO s 15 37 200 km STORE d", "-ERR syntax error"],
  ["GEORADIUSBYMEMBER_RO s Catania 10 km", "Catania"],
  ["GEOADD s 12.758489 38.788135 edge1 17.241510 38.788135 edge2", "2"],
  ["GEOSEARCH s FROMLONLAT 15 37 BYRADIUS 200 km DESC", "Palermo Catania"],
  ["GEOSEARCH s FROMLONLAT 15 37 BYBOX 400 400 km ASC", "Catania Palermo edge2 edge1"],
  ["GEOSEARCHSTORE s s FROMMEMBER Catania BYBOX 400 400 km COUNT 2", "2"],
  ["ZCARD s", "2"],
  ["GEOSEARCHSTORE s s FROMLONLAT 90 0 BYRADIUS 1 km", "0"],
  ["EXISTS s", "0"],
  [
    "GEOADD s 200 1e30 x",
    "-ERR invalid longitude,latitude pair 200.000000,1000000000000000019884624838656.000000",
  ],
  ["GEOADD s 1 2", "-ERR wrong number of arguments for 'geoadd' command"],
  ["GEOADD s 1 2 x 3", "-ERR syntax error"],
];

Deno.test("GEO commands reply as Redis does", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  for (const [line, reply] of CASES) assert.equal(await client.run(line), reply, line);
});

Deno.test("GEOPOS replies with numbers in RESP3", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  await client.run("GEOADD s 0 0 here");
  client.session.protocolVersion = 3;
  const reply = new TextDecoder().decode(await client.send(["GEOPOS", "s", "here"]));
  assert.equal(reply, "*1\r\n*2\r\n,2.682209014892578e-6\r\n,1.2673605809254695e-6\r\n");
});

Deno.test("positionOf() inverts scoreOf() to within a metre", () => {
  for (let longitude = -180; longitude <= 180; longitude += 7.3) {
    for (let latitude = -85; latitude <= 85; latitude += 3.1) {
      const given = { longitude, latitude };
      const distance = distanceBetween(given, positionOf(scoreOf(cellAt(given, STEPS_MAX))));
      assert.ok(distance < 1, `${longitude} ${latitude}: ${distance} m`);
    }
  }
});

Deno.test("GEOSEARCH finds the same members as a brute-force scan", async () => {
  const client = new ParkingClient(new EnginePath().engine, 1);
  let seed = 4711;
  const random = (from: number, to: number) => {
    seed = Math.imul(seed, 1103515245) + 12345 & 0x7fffffff;
    return from + seed / 0x80000000 * (to - from);
  };
  const members = Array.from({ length: 1500 }, (_, i) => {
    const given = { longitude: random(-180, 180), latitude: random(-70, 70) };
    return { name: `m${i}`, given, position: positionOf(scoreOf(cellAt(given, STEPS_MAX))) };
  });
  await client.send([
    "GEOADD",
    "all",
    ...members.flatMap(({ name, given }) => [`${given.longitude}`, `${given.latitude}`, name]),
  ]);
  let found = 0;
  for (let i = 0; i < 150; i++) {
    const center = { longitude: random(-140, 140), latitude: random(-55, 55) };
    const width = Math.round(random(1, 2500)), height = Math.round(random(1, 2500));
    const isCircle = i % 2 === 0, area = new SearchArea(center, isCircle, width, height, 1000);
    const expected = members.filter(({ position }) => area.distanceTo(position) >= 0);
    const shape = isCircle ? `BYRADIUS ${width} km` : `BYBOX ${width} ${height} km`;
    const from = `FROMLONLAT ${center.longitude} ${center.latitude}`;
    const reply = await client.run(`GEOSEARCH all ${from} ${shape}`);
    const names = reply.split(" ").filter((name) => name !== "");
    assert.deepEqual(names.sort(), expected.map(({ name }) => name).sort(), `${from} ${shape}`);
    found += names.length;
  }
  assert.ok(found > 500, `${found} members`);
});

Deno.test("GEOSEARCH over many members yields to other clients, and respects the output limit", async () => {
  const path = new EnginePath(null, ["--client-output-bytes-max", "1mb"]), { engine } = path;
  const client = new ParkingClient(engine, 1), count = 30_000;
  const words = Array.from({ length: count }, (_, i) => [`${i / 1000}`, "10", `member:${i}`]);
  await client.send(["GEOADD", "s", ...words.flat()]);
  const nearest = "GEOSEARCH s FROMLONLAT 12 10 BYRADIUS 9000 km ASC COUNT 3 WITHDIST";
  const expected = "member:12000 0.0002 member:12001 0.1095 member:11999 0.1097";
  assert.equal(await client.run(nearest), expected);
  assert.equal(
    await client.run(nearest.replace("SEARCH s FROMLONLAT 12 10 BYRADIUS", "RADIUS s 12 10")),
    expected,
  );
  assert.match(
    await client.run("GEOSEARCH s FROMLONLAT 12 10 BYRADIUS 9000 km WITHCOORD"),
    /^-TOOLARGE /,
  );
  for (const line of ["MULTI", nearest]) await client.run(line);
  assert.equal(await client.run("EXEC"), expected);
});

Deno.test("GEOADD logs scores, and a stored search result is logged whole", async () => {
  const sink = new EffectLines(), client = new ParkingClient(new EnginePath(sink).engine, 1);
  await client.run("GEOADD s 1 1 a");
  sink.take();
  await client.run("GEOADD s 1 1 b");
  assert.match(sink.take(), /^\( setScores 0:s 1: b=\d+ \)$/);
  await client.run("GEORADIUS s 1 1 1 km STORE d");
  assert.equal(sink.take(), "( put 0:d )");
  await client.run("GEORADIUS s 50 1 1 km STORE d");
  assert.equal(sink.take(), "( remove 0:d )");
});

Deno.test("contains() agrees with distanceTo() up to the edge of an area", () => {
  for (let i = 1; i <= 2000; i++) {
    const center = { longitude: 180 * Math.sin(i), latitude: 85 * Math.sin(i * 7) };
    const far = { longitude: 180 * Math.sin(i * 11), latitude: 85 * Math.sin(i * 13) };
    const metres = 2 ** (i % 27) - 1,
      area = new SearchArea(center, i % 2 === 0, metres, metres * (i % 5), 1);
    // Bisect the way from the centre to `far`, which converges on the edge.
    for (let part = 0.5, step = 0.25; step > 1e-18; step /= 2) {
      const position = {
        longitude: center.longitude + part * (far.longitude - center.longitude),
        latitude: center.latitude + part * (far.latitude - center.latitude),
      };
      const isInside = area.distanceTo(position) >= 0;
      assert.equal(area.contains(position), isInside, `area ${i} at ${part}`);
      part += isInside ? step : -step;
    }
  }
});

Deno.test("replyDistance() rounds like toFixed(), also at ties", () => {
  let text = "";
  const reply: Pick<ReplyWriter, "bulk" | "bulkText"> = {
    bulk: (bytes, start, end) => text = String.fromCharCode(...bytes.subarray(start, end)),
    bulkText: (given) => text = given,
  };
  for (const whole of [0, 9, 65_000_000]) {
    for (let i = 0; i <= 100_000; i += 7) {
      const distance = whole + i / 100_000;
      replyDistance(reply as ReplyWriter, distance);
      assert.equal(text, distance.toFixed(4));
    }
  }
});
