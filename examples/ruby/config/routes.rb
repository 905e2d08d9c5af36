# If your application already has routes, add this route to them instead of replacing the file.
Rails.application.routes.draw do
  root "hello#index"
end
