foreach part, is_built : has_part
  if is_built
    subdir(part)
  endif
endforeach
