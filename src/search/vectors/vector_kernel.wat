;; The costs of one vector node against a list of others: the inner loop of every vector search. `vector_node.ts` has
;; the layout of a node.
;;
;; `relaxed_dot` is one to three instructions for 16 products. Codes are at most 127, so every processor gives the same
;; sums.
(module
  (import "memory" "index" (memory 1 65536 shared))

  ;; Loads a word from each cache line of the nodes, so that their misses overlap. The result has no meaning.
  (func (export "prefetch") (param $list i32) (param $count i32) (param $codeBytes i32) (result i32)
    (local $at i32) (local $end i32) (local $sum i32)
    (local.set $list (i32.shl (local.get $list) (i32.const 2)))
    (block $done
      (loop $nodes
        (br_if $done (i32.eqz (local.get $count)))
        (local.set $at (i32.shl (i32.load (local.get $list)) (i32.const 2)))
        (local.set $end (i32.add (local.get $at) (local.get $codeBytes)))
        (local.set $sum (i32.add (local.get $sum) (i32.load (local.get $at))))
        (loop $lines
          (local.set $sum (i32.add (local.get $sum) (i32.load offset=64 (local.get $at))))
          (local.set $at (i32.add (local.get $at) (i32.const 64)))
          (br_if $lines (i32.lt_u (local.get $at) (local.get $end))))
        (local.set $list (i32.add (local.get $list) (i32.const 4)))
        (local.set $count (i32.sub (local.get $count) (i32.const 1)))
        (br $nodes)))
    (local.get $sum))

  ;; Writes a float64 for each node of the list: −(dot product + both biases). Addresses are in words.
  ;; Stops and returns 1 at the first cost up to `stopCost`.
  (func (export "costs")
    (param $query i32) (param $list i32) (param $count i32) (param $out i32)
    (param $codeBytes i32) (param $dimensions f64) (param $stopCost f64) (result i32)
    (local $node i32) (local $at i32) (local $from i32) (local $end i32) (local $quadsEnd i32)
    (local $a v128) (local $b v128) (local $c v128) (local $d v128)
    (local.set $query (i32.shl (local.get $query) (i32.const 2)))
    (local.set $list (i32.shl (local.get $list) (i32.const 2)))
    (local.set $out (i32.shl (local.get $out) (i32.const 2)))
    (local.set $end (i32.add (local.get $query) (local.get $codeBytes)))
    (local.set $quadsEnd (i32.add (local.get $query) (i32.and (local.get $codeBytes) (i32.const -64))))
    (block $done
      (loop $nodes
        (br_if $done (i32.eqz (local.get $count)))
        (local.set $node (i32.shl (i32.load (local.get $list)) (i32.const 2)))
        (local.set $at (local.get $node))
        (local.set $from (local.get $query))
        (local.set $a (v128.const i32x4 0 0 0 0))
        (local.set $b (v128.const i32x4 0 0 0 0))
        (local.set $c (v128.const i32x4 0 0 0 0))
        (local.set $d (v128.const i32x4 0 0 0 0))
        ;; Four groups at a time, into independent sums.
        (block $quadsDone
          (loop $quads
            (br_if $quadsDone (i32.ge_u (local.get $from) (local.get $quadsEnd)))
            (local.set $a (i32x4.relaxed_dot_i8x16_i7x16_add_s
              (v128.load offset=64 (local.get $at)) (v128.load offset=64 (local.get $from)) (local.get $a)))
            (local.set $b (i32x4.relaxed_dot_i8x16_i7x16_add_s
              (v128.load offset=80 (local.get $at)) (v128.load offset=80 (local.get $from)) (local.get $b)))
            (local.set $c (i32x4.relaxed_dot_i8x16_i7x16_add_s
              (v128.load offset=96 (local.get $at)) (v128.load offset=96 (local.get $from)) (local.get $c)))
            (local.set $d (i32x4.relaxed_dot_i8x16_i7x16_add_s
              (v128.load offset=112 (local.get $at)) (v128.load offset=112 (local.get $from)) (local.get $d)))
            (local.set $at (i32.add (local.get $at) (i32.const 64)))
            (local.set $from (i32.add (local.get $from) (i32.const 64)))
            (br $quads)))
        (block $groupsDone
          (loop $groups
            (br_if $groupsDone (i32.ge_u (local.get $from) (local.get $end)))
            (local.set $a (i32x4.relaxed_dot_i8x16_i7x16_add_s
              (v128.load offset=64 (local.get $at)) (v128.load offset=64 (local.get $from)) (local.get $a)))
            (local.set $at (i32.add (local.get $at) (i32.const 16)))
            (local.set $from (i32.add (local.get $from) (i32.const 16)))
            (br $groups)))
        (local.set $a
          (i32x4.add (i32x4.add (local.get $a) (local.get $b)) (i32x4.add (local.get $c) (local.get $d))))
        (f64.store (local.get $out)
          (f64.neg
            (f64.add
              (f64.add
                ;; step · step · sum of products
                (f64.mul
                  (f64.mul (f64.load offset=8 (local.get $query)) (f64.load offset=8 (local.get $node)))
                  (f64.convert_i32_s
                    (i32.add
                      (i32.add (i32x4.extract_lane 0 (local.get $a)) (i32x4.extract_lane 1 (local.get $a)))
                      (i32.add (i32x4.extract_lane 2 (local.get $a)) (i32x4.extract_lane 3 (local.get $a))))))
                ;; each low · the other's sum
                (f64.add
                  (f64.mul
                    (f64.load (local.get $query))
                    (f64.add
                      (f64.load offset=24 (local.get $node))
                      (f64.mul (local.get $dimensions) (f64.load (local.get $node)))))
                  (f64.mul (f64.load (local.get $node)) (f64.load offset=24 (local.get $query)))))
              (f64.add (f64.load offset=16 (local.get $query)) (f64.load offset=16 (local.get $node))))))
        (if (f64.le (f64.load (local.get $out)) (local.get $stopCost)) (then (return (i32.const 1))))
        (local.set $out (i32.add (local.get $out) (i32.const 8)))
        (local.set $list (i32.add (local.get $list) (i32.const 4)))
        (local.set $count (i32.sub (local.get $count) (i32.const 1)))
        (br $nodes)))
    (i32.const 0)))
