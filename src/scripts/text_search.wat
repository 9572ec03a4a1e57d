;; The dispatcher for `string.find`. Short searches, which are nearly all, go to Lua's own function
;; without leaving WebAssembly. tools/build/assemble_wat.ts assembles this into `text_search_code.ts`.
(module
  (type $function (func (param i32) (result i32)))
  (import "lua" "memory" (memory 1))
  (import "lua" "__indirect_function_table" (table 1 funcref))
  ;; The table index of Lua's own function, and the host's function for long searches.
  (import "host" "place" (global $find i32))
  (import "host" "search" (func $search (type $function)))

  ;; The worst case of a search is the product of the two lengths. Offsets: a lua_State has its
  ;; stack top at 8 and its first argument at 12, a value has its type at 8, and a string its length
  ;; at 12.
  (func (export "find") (type $function)
    (local $first i32)
    (local.set $first (i32.load offset=12 (local.get 0)))
    (if (i32.ge_u (i32.sub (i32.load offset=8 (local.get 0)) (local.get $first)) (i32.const 32))
      (then
        (if (i32.and
              (i32.eq (i32.load offset=8 (local.get $first)) (i32.const 4))
              (i32.eq (i32.load offset=24 (local.get $first)) (i32.const 4)))
          (then
            (if (i64.gt_u
                  (i64.mul
                    (i64.extend_i32_u (i32.load offset=12 (i32.load (local.get $first))))
                    (i64.extend_i32_u (i32.load offset=12 (i32.load offset=16 (local.get $first)))))
                  (i64.const 10_000_000))
              (then (return (call $search (local.get 0)))))))))
    (call_indirect (type $function) (local.get 0) (global.get $find)))
)
